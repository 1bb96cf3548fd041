package control

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
)

const (
	routeLastVersions   = "/v1/history/last"
	routeLastDeleted    = "/v1/history/deleted/last"
	routeConflictCopies = "/v1/history/copies"
)

// A HistoryBrowser is a [Daemon] that lists a part of the history, and reads no more than that. If the daemon is of an
// earlier release, the methods of a Client return the whole list.
type HistoryBrowser interface {
	// LastVersions is AllHistory for about so many paths below dir: those whose versions came last. If it leaves
	// out others, it lists each version under the name that it is stored by, and without Ended.
	LastVersions(ctx context.Context, dir string, paths int) (AllHistory, error)
	// LastDeleted is Deleted for the last deletions: at least so many, if there are. The files of a directory that were
	// deleted together count as one, and the swap files of editors as none.
	LastDeleted(ctx context.Context, dir string, deletions int) (DeletedFiles, error)
	// ConflictCopies lists this node's versions of the conflict copies of a file, as History does.
	ConflictCopies(ctx context.Context, file string) ([]Kept, error)
}

// LastVersions implements [HistoryBrowser].
func (c *Client) LastVersions(ctx context.Context, dir string, paths int) (AllHistory, error) {
	last, err := get[AllHistory](ctx, c, routeLastVersions, url.Values{"path": {dir}, "count": {strconv.Itoa(paths)}})
	if errors.Is(err, errNoCall) {
		return c.AllHistory(ctx, dir)
	}
	return last, err
}

// LastDeleted implements [HistoryBrowser].
func (c *Client) LastDeleted(ctx context.Context, dir string, deletions int) (DeletedFiles, error) {
	last, err := get[DeletedFiles](ctx, c, routeLastDeleted, url.Values{"path": {dir}, "count": {strconv.Itoa(deletions)}})
	if errors.Is(err, errNoCall) {
		return c.Deleted(ctx, dir)
	}
	return last, err
}

// ConflictCopies implements [HistoryBrowser].
func (c *Client) ConflictCopies(ctx context.Context, file string) ([]Kept, error) {
	copies, err := get[[]Kept](ctx, c, routeConflictCopies, url.Values{"path": {file}})
	if errors.Is(err, errNoCall) {
		dir, _ := path.Split(file)
		return c.History(ctx, strings.TrimSuffix(dir, "/"))
	}
	return copies, err
}

func (s *server) historyBrowserRoutes(d HistoryBrowser) {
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
