package sshconn

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestTurnsAtAHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s sharedDials
		ctx, cancel := context.WithCancel(t.Context())
		var inside atomic.Int32
		done := make(chan struct{})
		enter := func(addr string) {
			if leave, err := s.enter(ctx, TCP(addr)); err == nil {
				inside.Add(1)
				<-done
				leave()
			}
		}
		want := func(when string, want int32) {
			t.Helper()
			if synctest.Wait(); inside.Load() != want {
				t.Errorf("%s: %d have had a turn, want %d", when, inside.Load(), want)
			}
		}
		for range 15 {
			go enter("desktop:7373")
			go enter("desktop:7374")
		}
		want("at first", maxSetUps)
		done <- struct{}{}
		want("when one has left", maxSetUps+1)
		go enter("laptop:7373")
		want("with another host", maxSetUps+2)
		cancel()
		close(done)
		if synctest.Wait(); len(s.hosts) != 0 {
			t.Errorf("%d hosts are still counted", len(s.hosts))
		}
	})
}

// Many folders dial a host that accepts connections and is silent.
func TestFoldersStartFewHandshakes(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	const folders = 3 * maxSetUps
	var shared sharedDials
	for range folders {
		listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll, func(n *node) { n.dials = &shared }).run(t, silent.Addr().String())
	}
	eventually(t, "all folders to want a turn, and a few to have one", func() bool {
		shared.mu.Lock()
		defer shared.mu.Unlock()
		h := shared.hosts["127.0.0.1"]
		return h != nil && h.users == folders && len(h.turns) == maxSetUps
	})
}

func TestFailedDialCountsForOthers(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var s sharedDials
	addr, away := TCP(l.Addr().String()), errors.New("away")
	open := func(r retry) error {
		conn, err := s.open(t.Context(), addr, maxWait, r)
		if err == nil {
			conn.Close()
		}
		return err
	}
	s.note(addr.Name, away)
	failed := s.failures[addr.Name].at
	paused := retry{after: failed.Add(-time.Second), wake: make(chan struct{}, 1)}
	if err := open(paused); err != away {
		t.Errorf("a dialler that has paused since before the failure got %v, want that failure", err)
	}
	if err := open(retry{after: failed, wake: make(chan struct{}, 1)}); err != nil {
		t.Errorf("a dialler that has tried since got %v, want a connection", err)
	}
	if len(paused.wake) != 1 {
		t.Error("the first dialler is not woken when the address answers")
	}
	if err := open(paused); err != nil {
		t.Errorf("it then got %v, want a connection", err)
	}
}
