package control

import "context"

// A BrowseQuery asks for the names in a directory, or for those at any depth below it that match a search.
type BrowseQuery struct {
	Path string
	// Search has words that a name must all contain, whatever the case or the accents. If it has a slash, the whole
	// path is searched.
	Search string
	Offset int // beyond the end: the last page
	Limit  int // 0 or more than MaxTreePage: MaxTreePage
}

// A BrowsePage is the answer to a BrowseQuery.
type BrowsePage struct {
	Rows   []BrowseRow `json:"rows"`
	Offset int         `json:"offset"`
	Total  int         `json:"total"`
}

// A BrowseRow is a synced file, link or directory.
type BrowseRow struct {
	Entry     TreeEntry `json:"entry"`
	Selection string    `json:"selection"` // DirSelected, DirPartly or DirUnselected, also for a file
}

// OnlyHere lists the changes that Status.OnlyHere counts.
type OnlyHere struct {
	Count int      `json:"count"`
	Paths []Unsent `json:"paths"` // sorted; fewer than Count if they are very many
}

func (q *BrowseQuery) fields(f *form) {
	f.field("path", &q.Path)
	f.field("search", &q.Search)
	f.optional("offset", &q.Offset)
	f.optional("limit", &q.Limit)
}

func (s *server) browse(ctx context.Context, q BrowseQuery) (BrowsePage, error) {
	page, err := s.Browse(ctx, q)
	page.Rows = notNil(page.Rows)
	return page, err
}
