package sshconn

import (
	"bufio"
	"context"
	"net"
	"sync/atomic"
	"time"
)

// wire is a connection that records when it last received data. Any byte shows that the peer is alive, so a keep-alive
// reply that is stuck behind bulk data on a slow network does no harm. It also enforces the endpoint's rate limits.
type wire struct {
	net.Conn
	reader *bufio.Reader // buffered, because the SSH library reads the version line byte by byte
	rates  *rates        // nil: none
	bulk   atomic.Bool   // throttled; otherwise its traffic is only counted
	ctx    context.Context
	cancel context.CancelFunc // called by Close

	began time.Time
	last  atomic.Int64 // time of the last read, in nanoseconds since began
	bytes atomic.Int64 // received
	sent  atomic.Int64 // bytes
	asked atomic.Int64 // time of the last keep-alive request, in nanoseconds since began
}

// versionBuffer is large enough for the SSH version line. Larger reads bypass the buffer.
const versionBuffer = 256

func newWire(conn net.Conn, r *rates) *wire {
	LimitUnacked(conn)
	w := &wire{Conn: conn, reader: bufio.NewReaderSize(conn, versionBuffer), rates: r, began: time.Now()}
	w.ctx, w.cancel = context.WithCancel(context.Background())
	return w
}

func (w *wire) Read(p []byte) (int, error) {
	bulk := w.rates != nil && w.bulk.Load()
	if bulk {
		p = p[:w.rates.recv.piece(len(p))]
	}
	n, err := w.reader.Read(p)
	if n <= 0 {
		return n, err
	}
	w.last.Store(int64(time.Since(w.began)))
	w.bytes.Add(int64(n))
	switch {
	case bulk:
		for got := 0; got < n; { // the data is already here, so this delays the next read
			k, closed := w.rates.recv.wait(w.ctx, n-got)
			if closed != nil {
				break
			}
			got += k
		}
	case w.rates != nil:
		w.rates.recv.count(n)
	}
	return n, err
}

func (w *wire) Write(p []byte) (int, error) {
	w.sent.Add(int64(len(p)))
	if w.rates == nil || !w.bulk.Load() {
		n, err := w.Conn.Write(p)
		if w.rates != nil {
			w.rates.send.count(n)
		}
		return n, err
	}
	sent := 0
	for sent < len(p) {
		k, err := w.rates.send.wait(w.ctx, len(p)-sent)
		if err != nil {
			return sent, net.ErrClosed
		}
		n, err := w.Conn.Write(p[sent : sent+k])
		sent += n
		if err != nil {
			return sent, err
		}
	}
	return sent, nil
}

// Close also unblocks reads and writes that are waiting for the rate limit.
func (w *wire) Close() error {
	w.cancel()
	return w.Conn.Close()
}

// received returns how many bytes have come in.
func (w *wire) received() int64 { return w.bytes.Load() }

// silence returns how long nothing has come in.
func (w *wire) silence() time.Duration {
	return time.Since(w.began) - time.Duration(w.last.Load())
}

// ask records that a keep-alive is being sent, unless an earlier one is still unanswered.
func (w *wire) ask() {
	if w.unanswered() == 0 {
		w.asked.Store(int64(time.Since(w.began)))
	}
}

// unanswered returns the time since a keep-alive was sent, or 0 if any data has arrived since.
func (w *wire) unanswered() time.Duration {
	asked := w.asked.Load()
	if asked <= w.last.Load() {
		return 0
	}
	return time.Since(w.began) - time.Duration(asked)
}
