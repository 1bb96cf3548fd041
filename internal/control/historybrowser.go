package control

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
)

const (
	routeLastVersions   = "/v1/history/last"
	routeLastDeleted    = "/v1/history/deleted/last"
	routeConflictCopies = "/v1/history/copies"
)

// LastVersions calls [Restorer.LastVersions].
func (c *Client) LastVersions(ctx context.Context, dir string, paths int) (AllHistory, error) {
	return get[AllHistory](ctx, c, routeLastVersions, url.Values{"path": {dir}, "count": {strconv.Itoa(paths)}})
}

// LastDeleted calls [Restorer.LastDeleted].
func (c *Client) LastDeleted(ctx context.Context, dir string, deletions int) (DeletedFiles, error) {
	return get[DeletedFiles](ctx, c, routeLastDeleted, url.Values{"path": {dir}, "count": {strconv.Itoa(deletions)}})
}

// ConflictCopies calls [Restorer.ConflictCopies].
func (c *Client) ConflictCopies(ctx context.Context, file string) ([]HistoryVersion, error) {
	return get[[]HistoryVersion](ctx, c, routeConflictCopies, url.Values{"path": {file}})
}

func (s *server) historyBrowserRoutes(d Restorer) {
	s.get(routeLastVersions, withCount(func(ctx context.Context, dir string, paths int) (AllHistory, error) {
		last, err := d.LastVersions(ctx, dir, paths)
		last.Versions = notNil(last.Versions)
		return last, err
	}))
	s.get(routeLastDeleted, withCount(d.LastDeleted))
	s.get(routeConflictCopies, with("path", d.ConflictCopies))
}

// withCount makes a call that takes "path" and "count".
func withCount[T any](do func(context.Context, string, int) (T, error)) call {
	return func(r *http.Request) (any, error) {
		count, err := strconv.ParseUint(r.Form.Get("count"), 10, 30)
		if err != nil {
			return nil, fmt.Errorf("read count: %w: %w", err, ErrBadArgument)
		}
		return do(r.Context(), r.Form.Get("path"), int(count))
	}
}
