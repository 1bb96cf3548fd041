package replica

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/test/level"
	"resonate/merkle"
	"resonate/syncproto"
)

// oneByte serves a byte of any content.
type oneByte struct{ noContents }

type openText struct{ *strings.Reader }

func (openText) Close() error { return nil }

func (oneByte) OpenContent(string, merkle.Hash) (syncproto.Content, error) {
	return openText{strings.NewReader("1")}, nil
}

// passBarriers answers each barrier, as every release does, until the session ends.
func (l *liar) passBarriers() {
	for m, err := l.conn.Receive(); err == nil; m, err = l.conn.Receive() {
		if b, ok := m.(*syncproto.Barrier); ok && !b.Passed {
			_ = l.conn.Send(&syncproto.Barrier{ID: b.ID, Passed: true}) // on failure the next Receive fails too
		}
	}
}

func TestPeerOfAnEarlierReleaseAsACopy(t *testing.T) {
	t.Parallel()
	for has, files := range map[string]syncproto.Source{"not known": oneByte{}, "no": noContents{}} {
		n := startNode(t, "n", tree{"d/f": "1"})
		settled(t, n)
		l := newLiar(n, 1)
		l.meet()
		l.isMet()
		l.serve(files)
		go l.passBarriers()
		if w, err := n.replica().Why(t.Context(), control.WhyQuery{Path: "d/f"}); err != nil || w.Peers[0].Has != has || !w.Peers[0].Knows {
			t.Errorf("why: got %+v, %v, want %q", w.Peers, err, has)
		}
		limit, want := patience, error(nil)
		if has == "no" {
			limit, want = 300*time.Millisecond, control.ErrTimeout
		}
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		if err := n.replica().WaitMajority(ctx, "d"); !errors.Is(err, want) {
			t.Errorf("wait for a majority with a peer that has it (%s): got %v, want %v", has, err, want)
		}
		cancel()
	}
}

func TestCopyQueryOutsideItsPathEndsTheSession(t *testing.T) {
	t.Parallel()
	l := newLiar(startNode(t, "n", nil), 1)
	l.meet()
	l.send(&syncproto.CopyQuery{ID: 1, Path: "d", After: "e"})
	l.wantEnd("continues outside")
}

func TestLastFileOfALargeDirectoryIsIgnored(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	files := tree{"d/z": "1"}
	for i := range 4200 {
		files[fmt.Sprint("d/", i)] = ""
	}
	a, b := startNode(t, "a", files), startNode(t, "b", nil)
	if _, err := b.replica().Ignore(t.Context(), []string{"z"}); err != nil {
		t.Fatal(err)
	}
	connect(a, b)
	settled(t, a, b)
	eventually(t, "why names the file", func() string {
		if w, err := a.replica().Why(t.Context(), control.WhyQuery{Path: "d"}); err != nil || w.Peers[0].Cause != "it ignores d/z" {
			return fmt.Sprint(w.Peers, err)
		}
		return ""
	})
}
