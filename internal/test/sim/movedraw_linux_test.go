package sim

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestRandomMoves is TestRandomClusters for users who rename files and directories while their nodes are apart.
func TestRandomMoves(t *testing.T) { searchSeeds(t, drawMoves, runsOr(2)) }

// moveLabels are where a session or a daemon ends during a meeting.
var moveLabels = []string{"apply.", "apply.rename", "apply.rename", "apply.intent", "publish", "fetch.", "commit.", "history.move"}

// A moveAuthor draws a script of TestRandomMoves.
type moveAuthor struct {
	storeAuthor
	store  bool
	reuses bool        // users choose from a few names
	deeds  []drawnDeed // all so far
}

// A drawnDeed is a user's step, with a guess at the nodes that have heard of it.
type drawnDeed struct {
	step
	known map[string]bool
}

func drawMoves(seed uint64, without []string) script {
	a := &moveAuthor{author: newAuthor(seed, append([]string{"huge"}, without...))}
	a.large, a.reuses = false, a.oneIn(2)
	a.disruptions = a.some([]string{"kill", "kill", "stop", "power", "cut"}, 2)
	a.cluster()
	a.populate()
	if a.oneIn(4) && a.allows("tidy") && !a.fat { // without stable IDs, nothing shows that a user has renamed
		a.tidyRound()
	}
	for range pick(a.author, 1, 1, 1, 2) {
		a.round()
	}
	return script{seed, a.lines}
}

func (a *moveAuthor) cluster() {
	a.store = a.oneIn(8) && a.allows("store")
	a.turns = a.store && !a.oneIn(3)
	a.say("cluster", only(a.store, "store"), only(a.turns, "turns"), only(a.store && !a.turns, "cables"),
		a.maybe(5, "locks"), a.maybe(2, "lag=10ms"), a.maybe(4, "events=1ms", "events=20ms"), a.maybe(4, "yield=20"))
	for range pick(a.author, 2, 2, 2, 3, 3, 3, 4) {
		a.node()
	}
}

func (a *moveAuthor) populate() {
	maker := pick(a.author, a.nodes...)
	for _, dir := range []string{"d", "d/s", "e"} {
		a.do(maker, "mkdir", dir)
	}
	for _, file := range []string{"d/a", "d/b", "d/s/a", "e/b", "f"} {
		a.write(maker, "create", file)
	}
	a.agree("")
}

func (a *moveAuthor) agree(option string) {
	a.say("agree", option)
	a.share(a.nodes...)
	a.on = a.nodes[len(a.nodes)-1]
}

// round has all users work, between meetings and disruptions.
func (a *moveAuthor) round() {
	if !a.oneIn(8) {
		a.say("part")
	}
	if a.users = a.nodes; a.oneIn(6) { // of a lone user's work the judge knows the one right outcome
		a.users = []string{pick(a.author, a.nodes...)}
	}
	for range pick(a.author, 4, 8, 12, 24) {
		switch user, n := pick(a.author, a.users...), a.IntN(20); {
		case n == 0 && len(a.users) > 1 && !a.turns:
			a.overtake()
		case n < 5:
			a.meeting()
		case n < 7 && len(a.disruptions) > 0:
			a.say(user, only(a.oneIn(2), a.point("publish", "commit."))+":", a.disruption())
			a.rename(user)
		case n < 13:
			a.rename(user)
		case n < 14:
			a.saveByBackup(user)
		case n < 15:
			a.do(user, "rm-r", a.existing(user, a.oneIn(2)))
		default:
			a.change(user, a.existing(user, false))
		}
		if !a.oneIn(4) {
			a.say("sleep", a.upTo(pick(a.author, 40*time.Millisecond, 400*time.Millisecond, 3*time.Second)))
		}
	}
	a.agree("")
}

// tidyRound has one user rename directories, while another changes the files in them. All changes have to follow.
func (a *moveAuthor) tidyRound() {
	mover, editor := a.pair()
	a.say("sleep 2s") // until each node has stored what it has seen
	if a.say("part"); a.turns {
		a.visit(mover)
	}
	for range 1 + a.IntN(3) {
		from := a.existing(mover, true)
		a.do(mover, "move", from, path.Join(path.Dir(from), "d"+a.word()))
		a.change(editor, a.existing(editor, false))
		a.say("sleep 1s")
	}
	a.agree("tidy")
}

func (a *moveAuthor) disruption() string {
	return pick(a.author, a.disruptions...) + " " + a.upTo(pick(a.author, 100*time.Millisecond, 2*time.Second))
}

// meeting has two nodes exchange their changes, or a part of them.
func (a *moveAuthor) meeting() {
	node, peer := a.pair()
	if len(a.disruptions) > 0 && a.oneIn(3) {
		a.say(node, a.point(moveLabels...)+":", a.disruption())
	}
	switch {
	case a.turns || a.store && a.oneIn(2):
		a.visit(peer)
		a.visit(node)
	case a.oneIn(2):
		a.say(node+":", "meet", peer, a.upTo(pick(a.author, 4*time.Millisecond, 20*time.Millisecond, 100*time.Millisecond)))
		if a.oneIn(2) {
			return // it may have been too short
		}
	default:
		a.say(node+":", "meet", peer, "1s")
	}
	a.share(node, peer)
}

// overtake cuts a session when a small file has passed a long one. The receiver renames it to the name of the other.
func (a *moveAuthor) overtake() {
	writer, mover := a.pair()
	long, small := a.newName(writer, false), a.newName(writer, false)
	a.say("part")
	a.say(mover, "at fetch.: sleep 1s")
	a.do(writer, "create", long, a.word(), "long")
	a.do(writer, "create", small, a.word())
	a.say(writer+":", "meet", mover, "300ms")
	a.say("sleep", a.upTo(3*time.Second))
	a.do(mover, "move", small, long)
}

func (a *moveAuthor) pair() (one, other string) {
	order := a.Perm(len(a.nodes))
	return a.nodes[order[0]], a.nodes[order[1]]
}

func (a *moveAuthor) rename(user string) {
	isDir := a.oneIn(2)
	from := a.existing(user, isDir)
	for range pick(a.author, 1, 1, 1, 2) {
		to := a.newName(user, isDir)
		if within(to, from) {
			to = path.Base(to)
		}
		a.do(user, "move", from, to)
		from = to
	}
}

// saveByBackup saves as vim does. If the backup stays, that is a rotation.
func (a *moveAuthor) saveByBackup(user string) {
	file := a.existing(user, false)
	if a.do(user, "move", file, file+".1"); a.oneIn(2) {
		a.say("sleep", a.upTo(100*time.Millisecond))
	}
	if a.write(user, "create", file); a.oneIn(2) {
		a.do(user, "remove", file+".1")
	}
}

// change edits or removes a file, or creates another.
func (a *moveAuthor) change(user, file string) {
	switch verb := pick(a.author, "edit", "save", "overwrite", "create", "create", "remove"); verb {
	case "edit":
		a.do(user, verb, file, a.word(), fmt.Sprint(a.IntN(3)))
	case "remove":
		a.do(user, verb, file)
	case "create":
		a.write(user, verb, a.newName(user, false))
	default:
		a.write(user, verb, file)
	}
}

func (a *moveAuthor) write(user, verb, file string) {
	a.do(user, verb, file, a.word(), pick(a.author, a.sizes...))
}

func (a *moveAuthor) do(user, verb string, args ...string) {
	d := drawnDeed{step{verb, args}, map[string]bool{user: true}}
	a.deeds = append(a.deeds, d)
	a.say(user+":", d.String())
}

// share notes that each of the nodes has heard what one of them knew.
func (a *moveAuthor) share(nodes ...string) {
	for _, d := range a.deeds {
		if slices.ContainsFunc(nodes, func(n string) bool { return d.known[n] }) {
			for _, n := range nodes {
				d.known[n] = true
			}
		}
	}
}

// existing returns a directory or a file that the user probably has.
func (a *moveAuthor) existing(user string, isDir bool) string {
	view := a.view(user)
	maps.DeleteFunc(view, func(_ string, dir bool) bool { return dir != isDir })
	if len(view) == 0 {
		return "d"
	}
	return pick(a.author, slices.Sorted(maps.Keys(view))...)
}

func (a *moveAuthor) newName(user string, isDir bool) string {
	name := pick(a.author, "a", "b", "f")
	if isDir {
		name = pick(a.author, "d", "e", "s")
	}
	return path.Join(only(a.oneIn(2), a.existing(user, true)), name+only(!a.reuses, a.word()))
}

// view guesses the paths that a user sees, and whether each is a directory.
func (a *moveAuthor) view(user string) map[string]bool {
	isDir := make(map[string]bool)
	for _, d := range a.deeds {
		switch {
		case !d.known[user], d.verb == "move" && isDir[d.arg(1)]:
		case d.verb == "mkdir", d.verb == "create":
			isDir[d.arg(0)] = d.verb == "mkdir"
		case d.verb == "remove", d.verb == "rm-r":
			maps.DeleteFunc(isDir, func(p string, _ bool) bool { return within(p, d.arg(0)) })
		case d.verb == "move":
			for _, p := range slices.Sorted(maps.Keys(isDir)) {
				if dir := isDir[p]; within(p, d.arg(0)) {
					delete(isDir, p)
					isDir[d.arg(1)+strings.TrimPrefix(p, d.arg(0))] = dir
				}
			}
		}
	}
	return isDir
}
