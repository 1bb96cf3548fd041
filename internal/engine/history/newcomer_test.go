package history

import (
	"context"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"resonate/internal/engine/peers/joining"
	"resonate/merkle"
)

// piped returns a peer that handles each stream with serve.
func piped(serve func(net.Conn)) Peer {
	return Peer{Open: func(context.Context) (io.ReadWriteCloser, error) {
		here, there := net.Pipe()
		go serve(there)
		return here, nil
	}}
}

// judging returns a member that has one verdict on every file, and is connected to some others.
func judging(t *testing.T, v joining.Verdict, others ...Peer) Peer {
	r := &Restorer{Judge: func(_ context.Context, files []joining.File) ([]joining.Verdict, error) {
		return slices.Repeat([]joining.Verdict{v}, len(files)), nil
	}}
	asker := Requester{Others: func(context.Context) []Peer { return others }}
	return piped(func(c net.Conn) { _ = r.Serve(t.Context(), c, asker) })
}

func TestQuestionIsPassedOnOnce(t *testing.T) {
	const had, gone = joining.Had, joining.Gone
	synctest.Test(t, func(t *testing.T) {
		knows := judging(t, had|gone)
		nothing, end := io.Pipe()
		defer end.Close()
		silent := Peer{Open: func(context.Context) (io.ReadWriteCloser, error) { // Close does not end a Read
			return struct {
				io.ReadCloser
				io.Writer
			}{io.NopCloser(nothing), io.Discard}, nil
		}}
		old := piped(func(c net.Conn) {
			_, _ = newConn(c, c).read()
			_, _ = c.Write(encode(message{failure: "version 1 was not listed"}))
		})
		for name, row := range map[string]struct {
			source Peer
			want   joining.Verdict
			wait   time.Duration
		}{
			"alone":            {judging(t, gone), gone, 0},
			"two steps away":   {judging(t, gone, judging(t, gone, knows)), gone, 0},
			"an old release":   {judging(t, gone, old, knows), had | gone, 0},
			"a silent member":  {judging(t, gone, silent, knows), had | gone, passOnTime},
			"another old copy": {judging(t, gone, judging(t, had), knows, judging(t, had)), had | gone, 0},
			"still arriving":   {judging(t, gone, judging(t, had)), had, 0},
			"put back":         {judging(t, had, knows), had, 0},
		} {
			began := time.Now()
			got, err := AskAbout(t.Context(), []Peer{row.source}, []joining.File{{Path: "f", Kind: merkle.File}})
			if took := time.Since(began); err != nil || got[0] != row.want || took != row.wait {
				t.Errorf("%s: got %v, %v after %v, want %v after %v", name, got, err, took, row.want, row.wait)
			}
		}
	})
}
