package backend

import (
	"context"
	"io"
)

// piece is the most bytes that a Meter counts at once.
const piece = 32 << 10

// A Meter lets the user of a backend count its traffic, and limit it. Each function may be nil, and is called
// concurrently.
type Meter struct {
	// Send and Receive are called for each piece of an object, and again if it is repeated. They may block, which does
	// not count as silence of the server. An error ends the call.
	Send, Receive func(ctx context.Context, n int) error
	// Request is called for each request, including retries and the pages of a listing.
	Request func()
}

// Count notes a request.
func (m Meter) Count() {
	if m.Request != nil {
		m.Request()
	}
}

// Sending returns a reader that passes what it reads from r through Send.
func (m Meter) Sending(ctx context.Context, r io.Reader) io.Reader {
	return &meteredReader{ctx, r, m.Send}
}

// Receiving returns a reader that passes what it reads from r through Receive.
func (m Meter) Receiving(ctx context.Context, r io.Reader) io.Reader {
	return &meteredReader{ctx, r, m.Receive}
}

type meteredReader struct {
	ctx  context.Context
	r    io.Reader
	pass func(context.Context, int) error
}

func (r *meteredReader) Read(p []byte) (int, error) {
	n, err := r.r.Read(p[:min(len(p), piece)])
	if err := charge(r.ctx, r.pass, n); err != nil {
		return 0, err
	}
	return n, err
}

// A download collects an object of a known size, and passes it through Receive.
type download struct {
	ctx  context.Context
	data []byte // its capacity is the size
	pass func(context.Context, int) error
}

func (d *download) Write(p []byte) (int, error) {
	if len(p) > cap(d.data)-len(d.data) {
		return 0, Because(ErrTooLarge, "it has more bytes than its size says")
	}
	if err := charge(d.ctx, d.pass, len(p)); err != nil {
		return 0, err
	}
	d.data = append(d.data, p...)
	return len(p), nil
}

// charge reports n bytes to a function of a Meter. It fails if ctx is done.
func charge(ctx context.Context, pass func(context.Context, int) error, n int) error {
	for ; pass != nil && n > 0; n -= piece {
		if err := pass(ctx, min(n, piece)); err != nil {
			return err
		}
	}
	return ctx.Err()
}
