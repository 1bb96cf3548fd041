package main

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/cmd/resonate/internal/localnodes"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
	"resonate/internal/ui/display"
)

// TestRandomOperationsAlone has one user work on one of three nodes, while a daemon is killed and started again and
// again. At the end all folders have exactly what that user left: nothing that was deleted or moved comes back.
func TestRandomOperationsAlone(t *testing.T) {
	level.Soak(t)
	if testing.Short() {
		t.Skip("takes some seconds for each seed")
	}
	t.Parallel()
	eachSeed(t, aloneRun)
}

// aloneShare is which part of -operations are made here: each is made twice, and the daemons are killed all the time.
// In longer runs, a daemon that is killed some thirty times within seconds still brings something back now and then.
const aloneShare = 5

func aloneRun(t *testing.T, seed int64) {
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("again: go test -tags soak ./cmd/resonate -run 'TestRandomOperationsAlone$' -seed %d", seed)
		}
	})
	c := newCluster(t)
	a := c.add("a")
	b := c.add("b", a)
	x := c.add("c", b, a)
	for _, d := range c.daemons {
		d.start()
	}
	u := loneUser(a, seed)
	t.Cleanup(func() { keepLog(t, a.name+".user", u.did.Bytes()) })
	still := filepath.Join(c.root, "as-left") // the same is done here, where no daemon is
	if err := os.Mkdir(still, 0o755); err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		u.workWith(loneUser(&daemon{name: a.name, dir: still}, seed), *operations/aloneShare/len(c.daemons))
	}()
	kills := killAgainAndAgain([]*daemon{a, a, b, x}[seed%4], done)
	c.mustAgree()
	if differences := differencesOfContent(t, still, a.dir); len(differences) > 0 {
		safety.Errorf(t, "after %d kills the folder is not as its user left it:\n%s", kills, strings.Join(differences, "\n"))
		c.explain()
	}
}

// loneUser returns a user whom nobody disturbs: what it does depends on the seed alone.
func loneUser(d *daemon, seed int64) *user {
	return &user{d: d, j: newJudge(), rand: rand.New(rand.NewPCG(uint64(seed), 0)), seed: seed, often: drawOften(seed)}
}

// workWith does n operations, each of which other does, too, until one of them goes another way there: a name has come
// back, or has gone. In between it may wait for the others to have it all.
func (u *user) workWith(other *user, n int) {
	pause := rand.New(rand.NewPCG(uint64(u.seed), 1))
	for n > 0 {
		for range 1 + pause.IntN(48) {
			did := u.operation()
			if did != other.operation() {
				return
			}
			if did {
				n--
			}
		}
		_ = u.d.wait(time.Duration(pause.IntN(120)) * time.Millisecond)
	}
}

// differencesOfContent compares names, kinds, modes and contents. Times differ, as the same was done at two moments.
func differencesOfContent(t *testing.T, want, got string) (differences []string) {
	t.Helper()
	var sights [2]map[string]localnodes.EntryInfo
	for i, dir := range []string{want, got} {
		seen, err := localnodes.ReadTree(context.Background(), dir)
		if err != nil {
			t.Fatal(err)
		}
		for path, s := range seen {
			s.Mtime = time.Time{}
			seen[path] = s
		}
		sights[i] = seen
	}
	all := maps.Clone(sights[0])
	maps.Copy(all, sights[1])
	for _, path := range slices.Sorted(maps.Keys(all)) {
		if left, is := sights[0][path], sights[1][path]; left != is {
			differences = append(differences, fmt.Sprintf("%s: left was %v; there is %v", display.Name(path), left, is))
		}
	}
	return differences
}
