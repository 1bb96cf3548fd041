package control

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
)

const routeBrowse = "/v1/browse"

// A Browser is a [Daemon] that lists and searches its files for people.
type Browser interface {
	// Browse returns a page of names in natural order, the directories first.
	Browse(ctx context.Context, q BrowseQuery) (BrowsePage, error)
}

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

// Browse implements [Browser].
func (c *Client) Browse(ctx context.Context, q BrowseQuery) (BrowsePage, error) {
	page, err := get[BrowsePage](ctx, c, routeBrowse, url.Values{
		"path": {q.Path}, "search": {q.Search}, "offset": {strconv.Itoa(q.Offset)}, "limit": {strconv.Itoa(q.Limit)},
	})
	return page, tooOldTo("list its files here", err)
}

// tooOldTo explains the error of a daemon that lacks a call, and returns any other as it is.
func tooOldTo(action string, err error) error {
	if errors.Is(err, errNoCall) {
		return errors.New("the running daemon is too old to " + action + ": restart it")
	}
	return err
}

func (s *server) browseRoute(d Browser) {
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
