package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/merkle"
)

const (
	// answerTime is how long a peer may be silent. Before a content it has more, to read the file at slowestDisk.
	answerTime  = 15 * time.Second
	slowestDisk = 5 << 20 // bytes a second
	// maxList bounds the memory of one peer's list, in bytes. Each version counts listedBytes more than its message.
	maxList     = 256 << 20
	listedBytes = 256
)

var errSilent = errors.New("it does not respond")

// A client is the asking end of a history stream.
type client struct {
	peer     Peer
	conn     *conn
	ctx      context.Context // ends the stream, and says why
	cancel   context.CancelCauseFunc
	closed   chan struct{}
	hasOlder bool // as the end of the last list has said
}

func dial(ctx context.Context, peer Peer) (*client, error) {
	c := &client{peer: peer, closed: make(chan struct{})}
	c.ctx, c.cancel = context.WithCancelCause(ctx)
	silent := time.AfterFunc(answerTime, func() { c.cancel(errSilent) })
	stream, err := peer.Open(c.ctx)
	if silent.Stop(); err != nil {
		return nil, c.fail(err)
	}
	c.conn = newConn(stream, stream)
	context.AfterFunc(c.ctx, func() {
		defer close(c.closed)
		stream.Close()
	})
	return c, nil
}

func (c *client) close() {
	c.cancel(nil)
	<-c.closed
}

// fail ends the stream, and returns the first reason.
func (c *client) fail(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = errors.New("the connection is lost")
	}
	c.cancel(err)
	return context.Cause(c.ctx)
}

// ask sends a request, and calls each with the messages of the answer, also the last. After an error of each it skips
// the rest, unless the peer has broken the protocol.
func (c *client) ask(request message, maxWait time.Duration, each func(message) error) (failed error) {
	if err := context.Cause(c.ctx); err != nil {
		return err
	}
	silent := time.AfterFunc(maxWait, func() { c.cancel(errSilent) })
	defer silent.Stop()
	if err := c.conn.send(request); err != nil {
		return c.fail(err)
	}
	for {
		m, err := c.conn.read()
		switch {
		case err != nil:
			return c.fail(err)
		case m.failure == errNotKept.Error():
			return errNotKept
		case m.failure != "":
			return fmt.Errorf("it reports %q", m.failure)
		case m.end:
			return cmp.Or(failed, each(m))
		}
		if err := each(m); errors.Is(err, merkle.ErrFormat) {
			return c.fail(err)
		} else if failed == nil {
			failed = err
		}
		silent.Reset(maxWait)
	}
}

func malformed(what string) error { return fmt.Errorf("%s: %w", what, merkle.ErrFormat) }

// A listing says which versions a history is asked for.
type listing struct {
	paths  pathSet
	last   int  // if not 0: only those of so many paths, whose versions came last
	absent bool // with last: not those of the files that are in the folder
}

func (l listing) request() message {
	m := message{path: l.paths.top(), last: uint32(l.last), absent: l.absent}
	roots, size := l.paths.roots(), 0
	for _, path := range roots {
		size += len(path)
	}
	if len(roots) > 1 && len(roots) <= maxOnly && size <= maxMessage/2 {
		m.only = roots
	}
	return m
}

// list returns the peer's versions at and below some paths, and its directories above them. cut is as in a window. The
// times are by this node's clock.
func (c *client) list(l listing) (out []version, cut time.Time, err error) {
	request, wanted, room, listed := l.request(), l.paths.lists(), maxList, uint64(0)
	p := request.path
	err = c.ask(request, answerTime, func(m message) error {
		if m.end {
			if c.hasOlder = m.older; m.time != 0 {
				cut = time.UnixMicro(m.time).Add(-c.peer.Ahead)
			}
			return nil
		}
		a := m.attrs
		if room -= listedBytes + len(c.conn.in); room < 0 {
			return malformed("the list is too long: name a directory or a file")
		}
		asked := folder.Below(p)(m.path) || a.Kind == merkle.Dir && folder.Below(m.path)(p)
		if folder.Allowed(m.path) != nil || !asked || kinds[a.Kind.String()] == 0 {
			return malformed(fmt.Sprintf("it lists %.200q", m.path))
		}
		listed++
		v := version{kind: a.Kind, from: c, number: listed}
		v.Peer, v.HistoryVersion = c.peer.Name, control.HistoryVersion{
			Path: m.path, Time: time.UnixMicro(m.time).Add(-c.peer.Ahead), Size: a.Size, MTime: time.Unix(0, a.MTime),
			Kind: a.Kind.String(),
		}
		if year := v.Time.Year(); year < 1 || year > 9998 {
			return malformed("it lists a time out of range")
		}
		if a.Kind == merkle.Dir {
			v.dir = &a
		}
		if wanted(v) {
			out = append(out, v)
		}
		return nil
	})
	if err != nil {
		return nil, time.Time{}, err
	}
	return out, cut, nil
}

// download writes a file or link of a source to temp, with its attributes. It returns those of a file.
func (v version) download(fo *folder.Folder, temp string) (*merkle.Attributes, error) {
	if v.kind == merkle.Symlink {
		e, err := v.from.get(v, io.Discard)
		if err == nil {
			_, err = fo.WriteLink(temp, e)
		}
		return nil, err
	}
	f, err := fo.Root.Create("restore.create", temp+folder.Partial, 0o600)
	if err != nil {
		return nil, err
	}
	e, err := v.from.get(v, folder.SparseWriter(f))
	if err == nil {
		_, err = fo.SetMetadata(f, e)
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = fo.Root.Move("restore.whole", temp+folder.Partial, temp)
	}
	if err != nil {
		_ = fo.Root.Remove("restore.remove", temp+folder.Partial) // else the next start does
		return nil, err
	}
	return &e.Attributes, nil
}

// get implements source.
func (c *client) get(v version, w io.Writer) (e *merkle.Entry, err error) {
	var left int64
	var failed error // of w
	maxWait := answerTime + time.Duration(min(v.Size/slowestDisk, 3600))*time.Second
	err = c.ask(message{get: v.number}, maxWait, func(m message) error {
		if m.end {
			return nil
		}
		if e == nil {
			e, left = &merkle.Entry{Attributes: m.attrs}, m.attrs.Size
			if e.Kind != v.kind || e.Size > v.Size {
				return malformed("it sent a different version than it listed")
			}
			return nil
		}
		if len(m.data) == 0 {
			m.data = zeros[:m.zeros]
		}
		if left -= int64(len(m.data)); left < 0 || len(m.data) == 0 {
			return malformed("it sent more data than it listed")
		}
		if failed == nil {
			_, failed = w.Write(m.data)
		}
		return failed
	})
	if err == nil && (e == nil || left > 0) {
		err = malformed("it sent less data than it listed")
	}
	return e, err
}
