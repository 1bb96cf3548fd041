package replica

import (
	"context"
	"fmt"
	"reflect"
	"testing"

	"resonate/internal/folder/index"
	"resonate/internal/test/level"
	"resonate/merkle"
)

// The records have all combinations of what the index stores for a path.
func TestLoadedPathIsSavedUnchanged(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", tree{"f": "f"})
	settled(t, n)
	n.inLoop(func(r *Replica) {
		e, disk := r.tree.Get("f"), r.catalog.CurrentDisk("f")
		for bits := 1; bits < 1<<8; bits++ { // an empty record is not kept
			has := func(bit int) bool { return bits>>bit&1 == 1 }
			want := index.Record{Suspect: has(0), Ignored: has(1), Behind: has(2), Held: has(3)}
			if want.Held {
				want.Hold = index.Hold{Reason: index.HeldGoneBack, Reverting: want.Suspect, Since: 7}
			}
			if has(4) {
				want.Entry = e
			}
			if has(5) {
				want.Disk = disk
			}
			if has(6) {
				want.Before = []*merkle.Entry{e}
			}
			if has(7) {
				want.Hint = 7
			}
			path := fmt.Sprint(bits)
			r.loadPath(path, want)
			if got := *r.savePath(path).Record; !reflect.DeepEqual(got, want) {
				t.Errorf("got %+v, want %+v", got, want)
			}
		}
	})
}

// A path is brought into each lasting state. After a kill or a clean stop, the node reports the same state and the same
// next step.
func TestPathStatesSurviveARestart(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	const path = "all/d1/f001"
	burst := func(_, b *node) {
		b.moveOut("all")
		b.wantHeld("deleted", 200)
	}
	for _, row := range []struct {
		name, ask, state string
		options          func(*Options)
		do               func(a, b *node) // to b, when a is cut off
	}{
		{name: "agreed", state: "agreed", do: func(_, b *node) { b.write(path, "new") }},
		{name: "deleted", state: "deleted", do: func(_, b *node) { b.remove(path) }},
		{name: "ignored", state: "ignored", do: func(_, b *node) { b.write(rule, "f001\n") }},
		{name: "elsewhere", state: "elsewhere", options: func(o *Options) { o.Lazy = true }, do: func(_, _ *node) {}},
		{name: "only received", state: "held", options: func(o *Options) { o.Mode = Receive }, do: func(_, b *node) { b.write(path, "new") }},
		{name: "burst", state: "held", do: burst},
		{name: "reverted", state: "held", do: func(a, b *node) {
			burst(a, b)
			if _, err := b.replica().Revert(context.Background(), nil); err != nil {
				b.t.Fatal(err)
			}
		}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", files(200, "content").below("all")), newNode(t, "b", nil)
			if row.options != nil {
				row.options(&b.o)
			}
			b.start()
			w := connect(a, b)
			until(t, "b knows all files", func() bool { return b.status().Files == 200 && b.status().State == "in sync" })
			w.cut()
			row.do(a, b)
			settled(t, b)
			var want string
			answer := func() string { why := b.why(path); return why.State + ": " + why.Next }
			until(t, "the state is "+row.state, func() bool {
				before := want
				want = answer()
				return b.why(path).State == row.state && want == before
			})
			for _, stop := range []func(){func() { settled(t, b); b.kill() }, func() { _ = b.end() }} {
				stop()
				b.start()
				settled(t, b)
				eventually(t, "the same answer", func() string {
					if got := answer(); got != want {
						return fmt.Sprintf("got %q, want %q", got, want)
					}
					return ""
				})
			}
		})
	}
}
