package control

import (
	"context"
	"io"
	"net/http"
	"net/url"
)

const routeListing = "/v1/listing"

// A Lister is a Daemon that lists its folder for a dry run.
type Lister interface {
	// WriteListing writes what the node would publish and hold if it also ignored the patterns in exclude. The format
	// is that of docs/dev/protocol.md. It changes nothing, and returns an error only if w fails.
	WriteListing(ctx context.Context, w io.Writer, exclude []string) error
}

// listingRoute adds the call of a Lister. It takes "exclude", any number of times.
func (s *server) listingRoute() {
	l, ok := s.d.(Lister)
	if !ok {
		return
	}
	s.mux.HandleFunc("GET "+routeListing, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/x-ndjson")
		_ = l.WriteListing(r.Context(), flushingWriter{w}, r.URL.Query()["exclude"]) // the client has gone
	})
}

// A flushingWriter sends each write at once: a listing has signs of life.
type flushingWriter struct{ w http.ResponseWriter }

func (f flushingWriter) Write(b []byte) (int, error) {
	n, err := f.w.Write(b)
	if err == nil {
		err = http.NewResponseController(f.w).Flush()
	}
	return n, err
}

// OpenListing returns what [Lister.WriteListing] of the daemon writes. The error is errors.ErrUnsupported if the daemon
// is of an earlier release.
func (c *Client) OpenListing(ctx context.Context, exclude []string) (io.ReadCloser, error) {
	resp, err := c.send(ctx, http.MethodGet, routeListing, url.Values{"exclude": exclude})
	if err != nil {
		return nil, unsupportedIfUnknown(err)
	}
	return resp.Body, nil
}
