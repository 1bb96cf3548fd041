package control

import (
	"context"
	"io"
	"net/http"
)

const routeListing = "GET /v1/listing"

func (s *server) listing(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/x-ndjson")
	_ = s.WriteListing(r.Context(), flushingWriter{w}, r.URL.Query()["exclude"]) // the client has gone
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

// OpenListing returns what [Daemon.WriteListing] of the daemon writes.
func (c *Client) OpenListing(ctx context.Context, exclude []string) (io.ReadCloser, error) {
	resp, err := c.send(ctx, routeListing, newForm().field("exclude", &exclude))
	if err != nil {
		return nil, err
	}
	return resp.Body, nil
}
