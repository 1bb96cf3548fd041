package sim

import (
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestRandomMixes is TestRandomClusters for nodes that each have their own mode, ignore rules, selection, laziness and
// store.
func TestRandomMixes(t *testing.T) { searchSeeds(t, drawMixed, runsOr(5)) }

// A mixedAuthor draws a script for a mixed cluster.
type mixedAuthor struct {
	*author
	dirs       []string
	store      bool
	writers    []string // the nodes that send changes
	storeNodes []string
}

// mixedPlots are what happens in a round, besides the users' deeds.
var mixedPlots = []string{
	"ignore", "select", "scratch", "read", "evict", "disruption", "trap", "part", "wait", "asleep", "majority", "held", "restart",
	"move", "move-dir",
}

func drawMixed(seed uint64, without []string) script {
	a := &mixedAuthor{author: &author{Rand: rand.New(rand.NewPCG(seed, 4)), without: without}}
	a.dirs = slices.Clone([]string{"a", "b", "a/s"}[:a.pick(1, 1, 2, 2, 3)])
	a.paths = slices.Clone([]string{"a/x", "a/y", "b/x", "z", "a/s/x", "a/s/z"}[:2*len(a.dirs)])
	a.sizes = []string{"", a.maybe(4, "long")}
	a.store, a.locks = a.maybe(10, "store") != "", a.maybe(12, "locks") != ""
	a.say("cluster mixed", only(a.store, "store cables"), only(a.locks, "locks"), a.maybe(8, "chain"),
		a.maybe(3, "lag=10ms", "lag=50ms"), a.maybe(4, "yield=20"))
	for range a.pick(2, 2, 2, 2, 2, 2, 3, 3, 3, a.pick(3, 3, 4)) {
		a.join()
	}
	for _, node := range a.nodes {
		a.plot(a.maybe(4, "select"), node)
		a.plot(a.maybe(8, "ignore"), node)
	}
	for _, path := range a.paths {
		if !a.oneIn(4) {
			a.say(a.any("A", a.any(a.writers...))+":", "create", path, a.word(), a.any(a.sizes...))
		}
	}
	a.say(a.any("agree", "sleep 2s", "sleep 2s"))
	plots := append(a.some(mixedPlots, 3), "deed", "deed")
	if a.locks && a.allows("majority") { // only then is there an fsync to judge
		plots = append(plots, "majority", "majority")
	}
	if a.oneIn(6) {
		a.round(plots)
		a.say("agree")
	}
	a.round(plots)
	a.say("agree", a.maybe(4, "all"))
	return script{seed, a.lines}
}

func (a *mixedAuthor) any(words ...string) string { return pick(a.author, words...) }
func (a *mixedAuthor) pick(numbers ...int) int    { return pick(a.author, numbers...) }

// join adds a node. The first one sends and receives, is not lazy, and uses the store if there is one.
func (a *mixedAuthor) join() {
	name := string(rune('A' + len(a.nodes)))
	var mode, lazy string
	if name != "A" {
		mode = a.maybe(3, "mode=receive", "mode=receive", "mode=send")
		if mode != "mode=send" && a.maybe(3, "lazy") != "" {
			lazy, a.lazyNodes = a.any("lazy", "lazy cache=1", "lazy cache=40"), append(a.lazyNodes, name)
		}
	}
	stores := a.store && lazy == "" && (name == "A" || !a.oneIn(4))
	if stores {
		a.storeNodes = append(a.storeNodes, name)
	}
	if mode != "mode=receive" {
		a.writers = append(a.writers, name)
	}
	a.nodes = append(a.nodes, name)
	a.say("node", name, mode, lazy, only(a.store && !stores, "nostore"), a.maybe(8, "burst=2"), a.maybe(4, "reuses"),
		a.maybe(6, "slow=5ms"))
}

func (a *mixedAuthor) round(plots []string) {
	for range a.pick(2, 3, 4, 7) {
		a.plot(a.any(plots...), a.any(a.nodes...))
		if !a.oneIn(3) {
			a.say("sleep", a.upTo(pick(a.author, 20*time.Millisecond, time.Second, 3*time.Second)))
		}
	}
}

func (a *mixedAuthor) plot(plot, node string) {
	user, file, dir := node+":", a.any(a.paths...), a.any(a.dirs...)
	if len(a.lazyNodes) > 0 && strings.HasPrefix(plot, "move") && a.oneIn(2) { // it need not have what it renames
		user = a.any(a.lazyNodes...) + ":"
	}
	switch plot {
	case "deed":
		a.work(node)
	case "ignore":
		a.say(user, a.any("ignore", "ignore", "ignore", "unignore"), path.Base(a.any(file, file, dir)))
	case "select":
		a.say(user, a.any("select", "select "+dir, "select-remove "+dir, "select-remove "+dir, "select-add "+dir))
	case "scratch": // in a directory that may be unselected
		a.say(user, "save", dir+"/scratch", a.word())
		a.say("sleep", a.upTo(3*time.Second))
		a.say(user, "rm-r", dir)
	case "read":
		if len(a.lazyNodes) > 0 {
			a.say(a.any(a.lazyNodes...)+":", a.any("read", "read", "read", "pin", "unpin"), file)
		}
	case "evict":
		if len(a.lazyNodes) > 0 {
			a.evict(a.any(a.lazyNodes...), file)
		}
	case "disruption":
		a.say(user, a.disruption("kill", "stop", "power", "cut", "stall"))
	case "trap":
		a.say(node, "at", a.any("evict.", "evict.remove", "apply.", "commit.")+":", a.disruption("kill", "power", "cut"))
	case "part":
		a.apart()
	case "wait":
		a.work(node)
		a.say(user, "wait")
	case "asleep":
		a.say(user, "stall", a.any("2s", "5s"))
		a.work(a.any(a.nodes...))
		a.say("sleep 1.5s")
		a.say(user, a.any("wait", "wait", "status"))
	case "majority":
		a.say(user, "save", file, a.word(), a.any(a.sizes...))
		a.say(user, only(a.locks, "fsync"), only(!a.locks, "wait-majority"), file)
	case "held":
		a.say(user, a.any("approve", "revert", "revert"))
	case "restart":
		a.work(node)
		a.say(user, "restart", a.maybe(2, "killed"))
	case "move":
		a.paths = append(a.paths, path.Join(a.any(dir, dir, ""), a.any("x", a.word(), a.word())))
		a.say(user, "move", file, a.paths[len(a.paths)-1])
	case "move-dir":
		to := a.any("", "", "b/") + a.word()
		a.dirs, a.paths = append(a.dirs, to), append(a.paths, to+"/x")
		a.say(user, "move", dir, to)
	}
}

func (a *mixedAuthor) work(node string) {
	file := a.any(a.paths...)
	save := fmt.Sprint("save ", file, " ", a.word(), " ", a.any(a.sizes...))
	edit := fmt.Sprint("edit ", file, " ", a.word(), " ", a.IntN(3))
	a.say(node+":", a.any(save, save, save, save, edit, edit, "remove "+file, "remove "+file, "rm-r "+a.any(a.dirs...)))
}

func (a *mixedAuthor) disruption(kinds ...string) string {
	kind := a.any(kinds...)
	if !a.allows(kind) {
		kind = "sleep"
	}
	return kind + " " + a.upTo(4*time.Second)
}

// evict fills the cache of a lazy node, after other users have given up their copies of a file in it.
func (a *mixedAuthor) evict(lazy, file string) {
	a.say(lazy+":", "read", file)
	for _, node := range a.nodes {
		if node != lazy {
			a.say(node+":", a.any("ignore "+path.Base(file), "select", "save "+file+" "+a.word()))
		}
	}
	a.say("sleep", a.upTo(2*time.Second))
	a.say(lazy+":", "save", a.word(), a.word())
}

// apart lets a user work without peers, and then reach one of them, or the store.
func (a *mixedAuthor) apart() {
	node := a.any(a.nodes...)
	a.say("part")
	a.work(node)
	if slices.Contains(a.storeNodes, node) {
		a.say(node+":", "sync")
		a.say(a.any(a.storeNodes...)+":", "sync")
	} else if peer := a.any(a.nodes...); peer != node {
		a.say(node+":", "meet", peer, a.upTo(pick(a.author, 40*time.Millisecond, 2*time.Second)))
	}
}
