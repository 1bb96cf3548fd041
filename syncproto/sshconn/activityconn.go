package sshconn

import (
	"bufio"
	"context"
	"net"
	"sync/atomic"
	"time"
)

// activityConn is a connection that records when it last received data. Any byte shows that the peer is alive, so a
// keep-alive reply that is stuck behind bulk data on a slow network does no harm. It also enforces the endpoint's rate
// limits.
type activityConn struct {
	net.Conn
	reader *bufio.Reader // buffered, because the SSH library reads the version line byte by byte
	rates  *rates        // nil: none
	local  atomic.Bool   // it belongs to a session within the local networks
	bulk   atomic.Bool   // throttled; otherwise its traffic is only counted
	ctx    context.Context
	cancel context.CancelFunc // called by Close

	byChannel atomic.Bool // the limits apply to its channels instead: see singleconn.go

	began time.Time
	last  atomic.Int64 // time of the last read, in nanoseconds since began
	bytes atomic.Int64 // received
	sent  atomic.Int64 // bytes
	asked atomic.Int64 // time of the last keep-alive request, in nanoseconds since began
}

// versionBuffer is large enough for the SSH version line. Larger reads bypass the buffer.
const versionBuffer = 256

func newWire(conn net.Conn, r *rates) *activityConn {
	LimitUnacked(conn)
	return plainWire(conn, r)
}

// plainWire is newWire, and leaves the socket's options alone.
func plainWire(conn net.Conn, r *rates) *activityConn {
	w := &activityConn{Conn: conn, reader: bufio.NewReaderSize(conn, versionBuffer), rates: r, began: time.Now()}
	w.ctx, w.cancel = context.WithCancel(context.Background())
	return w
}

func (w *activityConn) Read(p []byte) (int, error) {
	return w.limits().read(w.ctx, heardReader{w}, p, w.bulk.Load())
}

// heardReader reads a wire without its rate limits.
type heardReader struct{ w *activityConn }

func (r heardReader) Read(p []byte) (int, error) {
	n, err := r.w.reader.Read(p)
	if n > 0 {
		r.w.last.Store(int64(time.Since(r.w.began)))
		r.w.bytes.Add(int64(n))
	}
	return n, err
}

func (w *activityConn) Write(p []byte) (int, error) {
	w.sent.Add(int64(len(p)))
	return w.limits().write(w.ctx, w.Conn, p, w.bulk.Load())
}

// limits returns the rate limits that apply to the connection as a whole, or nil.
func (w *activityConn) limits() *rates {
	if w.byChannel.Load() {
		return nil
	}
	return w.rates.of(w.local.Load())
}

// Close also unblocks reads and writes that are waiting for the rate limit.
func (w *activityConn) Close() error {
	w.cancel()
	return w.Conn.Close()
}

// received returns how many bytes have come in.
func (w *activityConn) received() int64 { return w.bytes.Load() }

// silence returns how long nothing has come in.
func (w *activityConn) silence() time.Duration {
	return time.Since(w.began) - time.Duration(w.last.Load())
}

// ask records that a keep-alive is being sent, unless an earlier one is still unanswered.
func (w *activityConn) ask() {
	if w.unanswered() == 0 {
		w.asked.Store(int64(time.Since(w.began)))
	}
}

// unanswered returns the time since a keep-alive was sent, or 0 if any data has arrived since.
func (w *activityConn) unanswered() time.Duration {
	asked := w.asked.Load()
	if asked <= w.last.Load() {
		return 0
	}
	return time.Since(w.began) - time.Duration(asked)
}
