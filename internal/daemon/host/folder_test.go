package host

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"resonate/internal/daemon/runner"
)

func newGuest(ctx context.Context) (*hostedFolder, context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	return &hostedFolder{log: slog.New(slog.DiscardHandler), cancel: cancel, done: make(chan struct{})}, ctx
}

func (g *hostedFolder) wantState(t *testing.T, want string) {
	t.Helper()
	if synctest.Wait(); g.status().State != want {
		t.Errorf("got %+v, want %s", g.status(), want)
	}
}

func TestFolderIsRetriedUntilItIsStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, ctx := newGuest(t.Context())
		defer g.cancel()
		results := make(chan error)
		go g.keep(ctx, func() error { return <-results }, func() bool { return true })
		for range 200 {
			began := time.Now()
			if results <- runner.ErrGone; time.Since(began) > 2*lastPause {
				t.Fatalf("tried again after %v", time.Since(began))
			}
		}
		g.wantState(t, Missing)
		results <- errors.New("the disk is full")
		g.wantState(t, Failed)
		results <- nil
		g.wantState(t, Stopped)
	})
}

func TestStuckFolderIsReportedAndLeftBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stuck, _ := newGuest(t.Context())
		thawed := make(chan error)
		go stuck.probe(t.Context(), answerTime, func() error { return <-thawed })
		time.Sleep(3 * answerTime)
		stuck.wantState(t, Stuck)

		slow, ctx := newGuest(t.Context())
		context.AfterFunc(ctx, func() { time.Sleep(closeTime / 2); close(slow.done) })
		began := time.Now()
		if new(host).closeAll([]*hostedFolder{stuck, slow}); !slow.ended() || time.Since(began) >= closeTime {
			t.Errorf("after %v the other folder has ended: %v; want that, and no longer wait", time.Since(began), slow.ended())
		}
		close(thawed)
		stuck.wantState(t, Running)
	})
}

func TestHeapIsTrimmedOnlyAtRest(t *testing.T) {
	const mib = 1 << 20
	for now, want := range map[heap]bool{
		{allocated: mib, live: 60 * mib, held: 120 * mib}:      true,
		{allocated: 50 * mib, live: 60 * mib, held: 120 * mib}: false,
		{allocated: mib, live: 60 * mib, held: 65 * mib}:       false,
		{allocated: 0, live: mib / 2, held: mib}:               false,
	} {
		if got := now.isWasteful(heap{}); got != want {
			t.Errorf("%+v: got %v, want %v", now, got, want)
		}
	}
}
