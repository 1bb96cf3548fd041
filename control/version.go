package control

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"
)

const routeVersionContent = "/v1/history/content"

// MaxVersionRead is the size in bytes of the largest version that a [VersionReader] reads.
const MaxVersionRead = 32 << 20

// A VersionReader is a [Daemon] that can show an earlier version without restoring it.
type VersionReader interface {
	// ReadVersion writes the content of a file that AllHistory has listed to w. The version is identified by its Path,
	// Time and Peer. The error wraps ErrNotFound if it is no longer kept.
	ReadVersion(ctx context.Context, v Version, w io.Writer) error
}

// ReadVersion implements [VersionReader].
func (c *Client) ReadVersion(ctx context.Context, v Version, w io.Writer) error {
	form := url.Values{"path": {v.Path}, "at": {v.Time.Format(time.RFC3339Nano)}, "peer": {v.Peer}}
	err := c.copyFrom(ctx, routeVersionContent, form, w)
	if errors.Is(err, errNoCall) {
		return errors.New("the running daemon is too old to show earlier versions: restart it")
	}
	return err
}

func versionRoute(s *server, mux *http.ServeMux, d VersionReader) {
	mux.HandleFunc("GET "+routeVersionContent, func(w http.ResponseWriter, r *http.Request) {
		s.bytes(func(ctx context.Context, path string, w io.Writer) error {
			q := r.URL.Query()
			at, err := time.Parse(time.RFC3339Nano, q.Get("at"))
			if err != nil {
				return fmt.Errorf("read time: %w: %w", err, ErrBadArgument)
			}
			return d.ReadVersion(ctx, Version{Kept: Kept{Path: path, Time: at}, Peer: q.Get("peer")}, w)
		})(w, r)
	})
}
