//go:build unix

package replica

import (
	"os"
	"strings"
	"testing"

	"resonate/internal/test/safety"
)

func TestChangesReachADirectoryThatRefusesRenames(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("longer than what is copied at once ", 1000)
	a, b := startNode(t, "a", tree{"enc/old": "1", "enc/link": "-> old", "enc/gone": "deleted"}), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, a.tree(), a, b)
	b.refuseRenamesIn("enc")
	b.inLoop(func(r *Replica) { r.temps.CopyLimit = int64(len(long)) - 1 })
	a.write("enc/new", "2")
	a.write("enc/old", "3")
	a.write("enc/long", long)
	a.remove("enc/gone")
	a.remove("enc/link")
	if err := os.Symlink("new", a.path("enc/link")); err != nil {
		t.Fatal(err)
	}
	want := tree{"enc/new": "2", "enc/old": "3", "enc/long": long, "enc/link": "-> new"}
	holds(t, want, a, b)
	until(t, "the history has what was displaced", func() bool { return b.keeps("1") && b.keeps("deleted") })
	a.remove("enc/long")
	delete(want, "enc/long")
	holds(t, want, a, b)
	until(t, "the history has the long file", func() bool { return b.keeps(long) })
	w.cut()
	if err := b.end(); err != nil {
		t.Fatal(err)
	}
	left := tree{"enc/.resonate-tmp-0123abcd-1": "of a user", "enc/.resonate-tmp-0123abcd-2.part": "of nobody"}
	left.write(t, b.dir)
	b.start()
	w.restore()
	holds(t, want, a, b)
	until(t, "the history has what may be a user's", func() bool { return b.keeps("of a user") })
	if b.keeps("of nobody") {
		safety.Errorf(t, "after a restart the history holds %v", b.history())
	}
}
