package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"resonate/internal/control"
	"resonate/pkg/timers"
)

const (
	homeLine = 20e6 / 8 // bytes a second, in each direction
	filmSize = 128 << 20
)

// films saves notes on a machine that uploads one film and downloads another.
func films(l *lab) {
	fmt.Printf("films: %d MiB in each direction, at 20 Mbit/s\n", filmSize>>20)
	l.write("a", "first", 200)
	l.create("a", "store")
	l.join("b", "store")
	l.write("b", "coming", filmSize)
	l.resonate("b", "sync")
	l.write("a", "going", filmSize)
	l.meter.limit(homeLine)
	defer l.meter.limit(rate.Inf)
	kill := l.daemon("a")
	defer kill()

	both := func(s control.Store) bool { return s.Download != nil && s.Progress.Bytes > 0 }
	l.awaitStore("a", "both transfers", both)
	l.measure("a saved note", func() {
		l.write("a", "saved", 200)
		due := time.Now().Add(time.Second) // an earlier head may lack it
		l.awaitStore("a", "the note", func(s control.Store) bool {
			return s.Written.After(due) && !slices.Contains(s.Pending, "saved")
		})
	})
	l.awaitStore("a", "both transfers", both)

	stop := l.command("a", *program, "stop", "-dir", l.folder("a"))
	l.measure("a note at a stop", func() {
		l.write("a", "last", 200)
		begun := time.Now()
		l.fail(stop.Start())
		l.awaitStore("a", "the note", func(s control.Store) bool { return s.Written.After(begun) })
	})
	kill() // so that the other machine shows what was stored by now
	_ = stop.Wait()
	l.meter.limit(rate.Inf)
	_ = l.command("b", *program, "sync", "-dir", l.folder("b")).Run() // it fails for the incomplete film
	for _, name := range []string{"saved", "last"} {
		_, err := os.Stat(filepath.Join(l.folder("b"), name))
		l.fail(err)
	}
}

// awaitStore waits until a condition holds for the store of a machine's daemon.
func (l *lab) awaitStore(machine, what string, done func(control.Store) bool) {
	for begun := time.Now(); l.err == nil; l.fail(timers.Sleep(l.ctx, 100*time.Millisecond)) {
		var s control.Store
		if l.fail(json.Unmarshal([]byte(l.resonate(machine, "store", "-json")), &s)); l.err != nil || done(s) {
			return
		}
		if time.Since(begun) > time.Minute {
			l.fail(fmt.Errorf("still waiting for %s; the store is %+v", what, s))
		}
	}
}
