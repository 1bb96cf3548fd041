package merkle

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
)

func TestViewEqualsATreeWithoutTheTombstones(t *testing.T) {
	const hiddenUpTo = 600
	var whole, bare Tree
	view := whole.Without(func(c Component) bool { return c.Stamp <= hiddenUpTo })
	random, author := rand.New(rand.NewPCG(1, 2)), NodeID{1}
	for stamp := Stamp(1); stamp <= 2*hiddenUpTo; stamp++ {
		dirs := []string{"", "large", "large/0", "small"}
		dir := random.IntN(len(dirs))
		path := Join(dirs[dir], fmt.Sprint(random.IntN([]int{90, 400, 5, 3}[dir])))
		e := &Entry{Version: Version{Vector: Vector{{author, stamp}}, Author: author, Stamp: stamp}}
		e.Kind = []Kind{File, Tombstone, Tombstone}[random.IntN(3)]
		if whole.Put(path, e); !e.Live() && stamp <= hiddenUpTo {
			bare.Remove(path)
		} else {
			bare.Put(path, e)
		}
		if got, want := view.Root().State, bare.Root().State; got != want {
			t.Fatalf("after %d changes: got the root %x, want %x", stamp, got, want)
		}
		prefix := string(rune(random.IntN(16)))
		for _, at := range []BucketID{{dirs[dir], ""}, {dirs[dir], prefix}, {dirs[dir], prefix + prefix}} {
			got, want := view.Level(at), bare.Level(at)
			if len(got.Items) == 0 {
				got.Items = nil
			}
			if !reflect.DeepEqual(got, want) {
				t.Fatalf("after %d changes: got %v, want %v", stamp, got, want)
			}
		}
	}
}
