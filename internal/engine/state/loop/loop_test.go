package loop

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// start runs a loop without events until stop is called, or the test ends.
func start(t *testing.T, turn func(time.Time)) (l *Loop, stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	l = New(ctx)
	go func() {
		defer l.End()
		Run(l, nil, func(int) {}, func(now time.Time) {
			turn(now)
			l.CheckConditions()
		})
	}()
	return l, func() { cancel(); <-l.Ended() }
}

func TestCallsRunInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, stop := start(t, func(time.Time) {})
		var got []int
		l.Post(func() { got = append(got, 1) })
		l.TryPost(func() { got = append(got, 2) })
		if err := l.Do(t.Context(), func() { got = append(got, 3) }); err != nil || !slices.Equal(got, []int{1, 2, 3}) {
			t.Errorf("got %v, %v, want 1, 2, 3", got, err)
		}
		stop()
		if err := l.Do(t.Context(), func() { t.Error("a call ran after the end") }); !errors.Is(err, ErrStopped) {
			t.Errorf("Do after the end = %v, want %v", err, ErrStopped)
		}
	})
}

func TestEarliestWakeUpWins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun, turns := time.Now(), make(chan time.Time, 4)
		l, _ := start(t, func(now time.Time) { turns <- now })
		l.Post(func() {
			l.WakeIn(time.Minute)
			l.WakeIn(time.Second)
			l.WakeIn(2 * time.Second)
		})
		<-turns
		if got := (<-turns).Sub(begun); got != time.Second {
			t.Errorf("the next turn came after %v, want 1s", got)
		}
	})
}

func TestAwait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := start(t, func(time.Time) {})
		due := time.Now().Add(time.Second)
		if err := l.Await(t.Context(), func() bool { return time.Now().After(due) }); err != nil || time.Since(due) > PollInterval {
			t.Errorf("Await = %v, %v late, want nil within %v", err, time.Since(due), PollInterval)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := l.Await(ctx, func() bool { return false }); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Await of what never holds = %v, want the deadline", err)
		}
		_ = l.Do(t.Context(), func() {
			if len(l.conditions) > 0 {
				t.Error("a condition is still checked although nobody waits for it")
			}
		})
	})
}

func TestCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, stop := start(t, func(time.Time) {})
		failed := errors.New("failed")
		f := func() (int, error) { return 7, failed }
		if n, err := Call(t.Context(), l, f); n != 7 || !errors.Is(err, failed) {
			t.Errorf("Call = %d, %v, want 7, %v", n, err, failed)
		}
		stop()
		if n, err := Call(t.Context(), l, f); n != 0 || !errors.Is(err, ErrStopped) {
			t.Errorf("Call after the end = %d, %v, want 0, %v", n, err, ErrStopped)
		}
	})
}

func TestDoFirstOvertakesQueuedCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		proceed := make(chan struct{})
		l, stop := start(t, func(time.Time) { <-proceed })
		defer stop()
		l.Post(func() {})
		synctest.Wait() // the loop is in its turn
		done, before := 0, -1
		for range 100 {
			l.Post(func() { done++ })
		}
		go l.DoFirst(t.Context(), func() { before = done })
		synctest.Wait()
		close(proceed)
		synctest.Wait()
		if before < 0 || before > 1 {
			t.Errorf("%d queued calls ran first, want at most 1", before)
		}
	})
}

func TestCallWaitsForOneBulkFunction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, stop := start(t, func(time.Time) {})
		defer stop()
		ran, goOn := 0, make(chan struct{})
		for range 3 {
			go l.PostBulk(func() { <-goOn; ran++ })
		}
		synctest.Wait()
		before := make(chan int, 1)
		l.Post(func() { before <- ran })
		close(goOn)
		synctest.Wait()
		if got := <-before; got != 1 || ran != 3 {
			t.Errorf("%d bulk functions ran before the call and %d in all, want 1 and 3", got, ran)
		}
	})
}
