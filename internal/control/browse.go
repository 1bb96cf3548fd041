package control

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strconv"
)

const (
	routeBrowse   = "/v1/browse"
	routeOnlyHere = "/v1/only-here"
)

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

// Browse calls [Daemon.Browse].
func (c *Client) Browse(ctx context.Context, q BrowseQuery) (BrowsePage, error) {
	return get[BrowsePage](ctx, c, routeBrowse, url.Values{
		"path": {q.Path}, "search": {q.Search}, "offset": {strconv.Itoa(q.Offset)}, "limit": {strconv.Itoa(q.Limit)},
	})
}

func (s *server) browseRoute(d Daemon) {
	s.get(routeOnlyHere, without(d.OnlyHere))
	s.get(routeBrowse, func(r *http.Request) (any, error) {
		offset, badOffset := formNumber(r.Form, "offset", 0)
		limit, badLimit := formNumber(r.Form, "limit", 0)
		if err := cmp.Or(badOffset, badLimit); err != nil {
			return nil, err
		}
		page, err := d.Browse(r.Context(), BrowseQuery{r.Form.Get("path"), r.Form.Get("search"), offset, limit})
		page.Rows = notNil(page.Rows)
		return page, err
	})
}
