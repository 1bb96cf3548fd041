package sshlogin

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"

	"github.com/xtaci/smux"
	"golang.org/x/sync/errgroup"
)

// maxStreams bounds the streams that are served at once.
const maxStreams = 8

// errSessionEnded stops the other streams when one of the kind Node has ended.
var errSessionEnded = errors.New("the session has ended")

// Serve is the remote side of a login. It calls answer for each stream, in a goroutine of its own. It returns when the
// input or a stream of the kind Node has ended, or with the first error of answer. The process must then exit, which
// tells the other side the reason, and ends a goroutine that still reads from in.
func Serve(ctx context.Context, in io.Reader, out io.Writer, answer func(context.Context, Kind, net.Conn) error) error {
	if _, err := io.WriteString(out, streamsLine+"\n"); err != nil {
		return err
	}
	session, err := smux.Server(stdio{bufio.NewReaderSize(in, 64<<10), out}, streamConfig)
	if err != nil {
		return err
	}
	streams, ctx := errgroup.WithContext(ctx)
	streams.SetLimit(maxStreams)
	accepted := make(chan *smux.Stream)
	go accept(ctx, session, accepted)
	for more := true; more; {
		select {
		case s, ok := <-accepted:
			if more = ok; ok && !streams.TryGo(func() error { return serveStream(ctx, stream{s}, answer) }) {
				s.Close()
			}
		case <-ctx.Done():
			more = false
		}
	}
	if err := streams.Wait(); !errors.Is(err, errSessionEnded) {
		return err
	}
	return nil
}

// accept passes on the streams of a session, until its input ends.
func accept(ctx context.Context, session *smux.Session, accepted chan<- *smux.Stream) {
	defer close(accepted)
	for {
		s, err := session.AcceptStream()
		if err != nil {
			return
		}
		select {
		case accepted <- s:
		case <-ctx.Done():
			return
		}
	}
}

func serveStream(ctx context.Context, s net.Conn, answer func(context.Context, Kind, net.Conn) error) error {
	var kind [1]byte
	if _, err := io.ReadFull(s, kind[:]); err != nil {
		return nil // it was closed unused
	}
	switch err := answer(ctx, Kind(kind[0]), s); {
	case err != nil:
		return err // the stream stays open, or the other side would take its end for success
	case Kind(kind[0]) == Node:
		return errSessionEnded
	}
	s.Close()
	return nil
}

type stdio struct {
	io.Reader
	io.Writer
}

func (stdio) Close() error { return nil }
