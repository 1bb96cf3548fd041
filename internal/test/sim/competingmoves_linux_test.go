package sim

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestRandomCompetingMoves is TestRandomClusters for users who rename the same directories and files, and take renames
// back.
func TestRandomCompetingMoves(t *testing.T) { searchSeeds(t, drawCompetingMoves, runsOr(2)) }

// A competingAuthor draws a script of TestRandomCompetingMoves. Each name of a thing begins with its first one. Without
// "copies", users edit only files of their own, and a conflict copy is a fault.
type competingAuthor struct {
	*author
	things []string            // the first names
	names  map[string][]string // by user and thing: the names that this user has given it
	movers []string
	parted bool
	shared bool // users edit the same files, so there are conflicts
}

func drawCompetingMoves(seed uint64, without []string) script {
	a := &competingAuthor{author: newAuthor(seed, append([]string{"huge", "fat"}, without...)), names: make(map[string][]string)}
	a.large, a.disruptions = false, a.some([]string{"kill", "stop", "cut"}, 3)
	a.say("cluster", a.maybe(3, "locks"), a.maybe(3, "chain", "star"), a.maybe(2, "lag=10ms", "lag=100ms"),
		a.maybe(4, "events=1ms", "events=20ms"), a.maybe(4, "yield=20"))
	for range pick(a.author, 3, 3, 3, 4, 4, 5) {
		a.node()
	}
	a.populate()
	a.shared = a.oneIn(2) && a.allows("copies")
	for range pick(a.author, 1, 1, 2) {
		a.round()
	}
	return script{seed, a.lines}
}

func (a *competingAuthor) populate() {
	maker := pick(a.author, a.nodes...) + ":"
	for _, dir := range []string{"job", "work"}[:pick(a.author, 1, 1, 2)] {
		a.things = append(a.things, dir)
		a.say(maker, "mkdir", dir)
		a.say(maker, "mkdir", dir+"/sub")
		for _, user := range a.nodes {
			a.say(maker, "create", dir+"/"+fileOf(user), a.word(), pick(a.author, a.sizes...))
		}
	}
	if a.oneIn(4) && a.allows("file") {
		a.things = append(a.things, loneFile)
		a.say(maker, "create", loneFile, a.word())
	}
	a.say("agree")
}

// loneFile is renamed like the directories, and nobody edits it.
const loneFile = "letter"

// fileOf returns the file that a user edits in each directory.
func fileOf(user string) string { return only(user == "B", "sub/") + strings.ToLower(user) }

// round has one user or all of them rename, live or apart, while all edit.
func (a *competingAuthor) round() {
	if a.parted = a.oneIn(2) && a.allows("part") || !a.allows("live"); a.parted {
		a.say("sleep 2s") // until each node has stored what it has seen
		a.say("part")
	}
	if a.movers = a.nodes; a.oneIn(3) && a.allows("alone") || !a.allows("rivals") {
		a.movers = []string{pick(a.author, a.nodes...)}
	}
	if len(a.movers) > 1 && !a.parted { // each competing rename may take half a second, so the rule of time is not for them
		a.say(a.nodes[0]+":", "stall 1ms")
	}
	a.pace = pick(a.author, 40*time.Millisecond, 400*time.Millisecond, 2*time.Second)
	for range pick(a.author, 2, 4, 8) {
		switch thing, n := pick(a.author, a.things...), a.IntN(10); {
		case n < 2:
			a.renameAtOnce(thing)
		case n < 4:
			a.renameAndBack(thing)
		case n < 5:
			a.rename(pick(a.author, a.movers...), thing)
		case n < 7 && a.parted:
			order := a.Perm(len(a.nodes))
			a.say(a.nodes[order[0]]+":", "meet", a.nodes[order[1]], pick(a.author, "5s", "5s", a.upTo(100*time.Millisecond)))
		case n < 8 && len(a.disruptions) > 0:
			a.say(pick(a.author, a.nodes...)+":", pick(a.author, a.disruptions...), a.upTo(2*time.Second))
		default:
			a.edit(thing)
		}
		a.pause()
	}
	a.say("agree", only(!a.allows("copies"), "tidy"), "once="+strings.Join(a.things, ","))
}

func (a *competingAuthor) pause() {
	if !a.oneIn(4) {
		a.say("sleep", a.upTo(a.pace))
	}
}

// renameAtOnce has most users give a thing a name of their own.
func (a *competingAuthor) renameAtOnce(thing string) {
	for _, i := range a.Perm(len(a.movers)) {
		if !a.oneIn(5) {
			a.rename(a.movers[i], thing)
		}
		if a.oneIn(3) {
			a.edit(thing)
		}
	}
}

// renameAndBack takes a rename back, or goes back further. Others keep saving meanwhile.
func (a *competingAuthor) renameAndBack(thing string) {
	user := pick(a.author, a.movers...)
	earlier := append([]string{thing, thing}, a.names[user+thing]...)
	a.rename(user, thing)
	for range a.IntN(5) {
		a.edit(thing)
		a.pause()
	}
	a.say(user+":", "move", thing+"*", pick(a.author, earlier...))
}

func (a *competingAuthor) rename(user, thing string) {
	name := thing + "-" + a.word()
	a.names[user+thing] = append(a.names[user+thing], name)
	a.say(user+":", "move", thing+"*", name)
}

func (a *competingAuthor) edit(thing string) {
	if thing == loneFile {
		return
	}
	user, word := pick(a.author, a.nodes...), a.word()
	file := thing + "*/" + fileOf(user)
	if a.shared {
		file = thing + "*/" + fileOf(a.nodes[0])
	}
	switch verb := pick(a.author, "edit", "edit", "save", "create"); verb {
	case "edit":
		a.say(user+":", verb, file, word, fmt.Sprint(a.IntN(3)))
	case "save":
		a.say(user+":", verb, file, word, pick(a.author, a.sizes...))
	default:
		a.say(user+":", verb, thing+"*/new-"+word, word)
	}
}

// withCurrentName resolves a first path whose first name ends in a star. Of several matches, the user stays with the
// one that the folder has had longest.
func (n *node) withCurrentName(s step) step {
	prefix, below, isPattern := strings.Cut(s.arg(0), "*")
	if !isPattern {
		return s
	}
	if matches := n.namesFrom(prefix); len(matches) > 0 {
		name := slices.MinFunc(matches, func(a, b string) int { return n.born(a).Compare(n.born(b)) })
		s.args = slices.Concat([]string{name + below}, s.args[1:])
	}
	return s
}

// namesFrom returns the names at the top of the folder that begin with prefix.
func (n *node) namesFrom(prefix string) []string {
	names, err := filepath.Glob(filepath.Join(n.dir, prefix+"*"))
	n.c.must(err)
	for i := range names {
		names[i] = filepath.Base(names[i])
	}
	return names
}

func (n *node) born(name string) time.Time {
	var st unix.Statx_t
	n.c.must(unix.Statx(unix.AT_FDCWD, filepath.Join(n.dir, name), 0, unix.STATX_BTIME, &st))
	return time.Unix(st.Btime.Sec, int64(st.Btime.Nsec))
}

// checkOneName wants each thing under one name.
func (c *cluster) checkOneName(things []string) {
	first := c.nodes[0]
	for _, thing := range things {
		if names := first.namesFrom(thing); len(names) > 1 {
			c.failAt("doubled", names[0], "%s has the names %q", thing, names)
		}
	}
}
