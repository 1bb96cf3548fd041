package control

import (
	"context"
	"io"
	"net/http"
)

const routeStop = "/v1/stop"

// A Stopper is a Cluster whose daemon can be stopped through the control socket.
type Stopper interface {
	// Stop begins a clean shutdown. The channel is closed when the daemon has released the folder.
	Stop() (stopped <-chan struct{})
}

// stopRoute adds the call that stops the daemon. Its answer has no body, and ends when the daemon has stopped. The
// handler takes over the connection, because the server itself closes earlier.
func stopRoute(mux *http.ServeMux, s Stopper) {
	mux.HandleFunc("POST "+routeStop, func(w http.ResponseWriter, r *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		defer conn.Close()
		if c := clientOf(r.Context()); c != nil {
			c.served.Done() // the server must not wait for this connection, which outlasts it
			c.served = nil
		}
		_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n") // stop even if the client has gone
		<-s.Stop()
	})
}

// Stop stops the daemon as SIGTERM does, and waits until it has released the folder.
func (c *Client) Stop(ctx context.Context) error {
	resp, err := c.send(ctx, http.MethodPost, routeStop, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		return c.transportError(err)
	}
	return nil
}
