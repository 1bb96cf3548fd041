package sim

import (
	"math/rand/v2"
	"path"
	"slices"
	"strconv"
	"testing"
	"time"
)

// TestRandomEditors draws two users whose programs keep documents and databases open. See editors for what must hold.
func TestRandomEditors(t *testing.T) { searchSeeds(t, drawEditors, runsOr(5)) }

// TestRandomReaders draws two users whose programs read a document, close it, and save it later. With
// -sim-without atime, no disk records reads.
func TestRandomReaders(t *testing.T) { searchSeeds(t, drawReaders, runsOr(5)) }

// An editorsAuthor draws a script for a cluster with the option "editors".
type editorsAuthor struct {
	*author
	documents []string
	styles    []string // of saves
	readers   bool     // programs keep no file open
}

const (
	drawnDatabase = "data/notes.db"
	drawnScan     = "inbox/scan.pdf"
)

var editorPlots = []string{"both", "both", "turns", "taken", "idle", "commits", "reuse", "empty", "server", "any"}

func drawEditors(seed uint64, without []string) script {
	a := &editorsAuthor{author: &author{Rand: rand.New(rand.NewPCG(seed, 5)), without: without}}
	return a.draw(seed, editorPlots)
}

func drawReaders(seed uint64, without []string) script {
	a := &editorsAuthor{author: &author{Rand: rand.New(rand.NewPCG(seed, 6)), without: without}, readers: true}
	return a.draw(seed, []string{"both", "both", "turns"})
}

func (a *editorsAuthor) draw(seed uint64, plots []string) script {
	a.say("cluster editors", a.maybe(2, "locks"), a.maybe(2, "chain"), a.maybe(3, "lag=10ms"), a.maybe(3, "events=20ms"), a.maybe(3, "yield=20"))
	a.nodes = []string{"A", "B", "C", "D"}[:pick(a.author, 2, 2, 2, 3, 3, 4)]
	for _, name := range a.nodes {
		a.say("node", name, a.maybe(2, "reuses"), a.maybe(2, "tick=4ms"), a.maybe(5, "slow=5ms"), only(!a.allows("atime"), "noatime"))
	}
	a.users = []string{"A", a.any(a.any(a.nodes[1:]...), a.nodes[len(a.nodes)-1])}
	a.documents = []string{"docs/letter.odt", "docs/plan.txt"}
	a.styles = append(a.some([]string{"inplace", "late"}, 2), "")
	if a.readers {
		a.styles = []string{"inplace", "late"}
	}
	a.disruptions = a.some([]string{"cut", "cut", "part", "stop", "stop", "kill"}, 2)
	a.sizes = []string{"", a.maybe(2, "long")}
	for _, name := range append(slices.Clone(a.documents), drawnScan) {
		a.say(a.create(a.any(a.users...), name))
	}
	a.say(a.any(a.users...)+":", "create", drawnDatabase)
	a.say("agree")
	plots = slices.DeleteFunc(slices.Clone(plots), func(plot string) bool { return !a.allows(plot) })
	for range 1 + a.IntN(2) {
		steps := a.plot(a.any(plots...))
		if a.oneIn(3) {
			steps = a.interleave(steps, a.plot(a.any(plots...)))
		}
		a.round(steps)
	}
	return script{seed, a.lines}
}

func (a *editorsAuthor) any(words ...string) string { return pick(a.author, words...) }

// sometimes returns the steps once in n times.
func (a *editorsAuthor) sometimes(n int, steps ...string) []string {
	if a.oneIn(n) {
		return steps
	}
	return nil
}

// interleave mixes two lists of steps, and keeps the order of each.
func (a *editorsAuthor) interleave(x, y []string) (steps []string) {
	for len(x) > 0 && len(y) > 0 {
		if a.IntN(len(x)+len(y)) >= len(x) {
			x, y = y, x
		}
		steps, x = append(steps, x[0]), x[1:]
	}
	return slices.Concat(steps, x, y)
}

// round takes steps, with pauses and disruptions between them.
func (a *editorsAuthor) round(steps []string) {
	disruptionEach := pick(a.author, 0, 3, 6)
	for _, s := range steps {
		if a.oneIn(disruptionEach) {
			a.disruption()
		}
		a.say(s)
		if !a.oneIn(8) {
			a.say("sleep", a.upTo(pick(a.author, 40*time.Millisecond, 2*time.Second, 4*time.Second, 4*time.Second, 20*time.Second)))
		}
	}
	a.say("agree")
}

func (a *editorsAuthor) disruption() {
	if len(a.disruptions) == 0 {
		return
	}
	node := a.any(a.any(a.users...), a.any(a.nodes...)) + ":"
	switch kind := a.any(a.disruptions...); {
	case kind != "part":
		a.say(node, kind, a.upTo(pick(a.author, 4*time.Second, 40*time.Second)))
	case a.oneIn(2):
		a.say("part")
	default:
		a.say(node, "meet", a.any(a.nodes...), a.upTo(2*time.Second))
	}
}

func (a *editorsAuthor) create(user, name string) string {
	return user + ": create " + name + " " + a.word() + " " + a.any(a.sizes...)
}

func (a *editorsAuthor) open(user, name string) string {
	if a.readers && !isDatabase(name) {
		return user + ": open " + name + " reader"
	}
	return user + ": open " + name + " " + only(!isDatabase(name) && !a.oneIn(3), "lock")
}

func (a *editorsAuthor) close(user, name string) string {
	return user + ": close " + name + " " + only(isDatabase(name), a.maybe(2, "takes=10ms", "takes=200ms"))
}

// change is a save or a commit.
func (a *editorsAuthor) change(user, name string) string {
	operands := name + " " + a.word() + " " + strconv.Itoa(a.IntN(3))
	if isDatabase(name) {
		return user + ": commit " + operands
	}
	length := a.upTo(pick(a.author, 20*time.Millisecond, 2*time.Second, 10*time.Second, time.Minute))
	return user + ": save " + operands + " takes=" + length + " " + a.any(a.styles...) + " " + a.maybe(4, "gap=2ms", "gap=50ms")
}

// file moves a document to a new name.
func (a *editorsAuthor) file(user, name string) string {
	return user + ": move " + name + " " + a.any("filed", path.Dir(name)) + "/" + a.word() + path.Ext(name)
}

// session opens a file, changes it once or twice, and closes it.
func (a *editorsAuthor) session(user, name string) []string {
	steps := []string{a.open(user, name), a.change(user, name)}
	if isDatabase(name) && a.allows("checkpoint") {
		steps = append(steps, a.sometimes(4, user+": checkpoint "+name)...)
	}
	return append(append(steps, a.sometimes(3, a.change(user, name))...), a.close(user, name))
}

// around puts steps into a session, after its first so many.
func around(session []string, first int, steps ...string) []string {
	return slices.Insert(session, first, steps...)
}

// apart keeps the users apart, mostly.
func (a *editorsAuthor) apart() []string { return a.sometimes(pick(a.author, 1, 1, 0), "part") }

func (a *editorsAuthor) plot(plot string) []string {
	i := a.IntN(2)
	u, v, doc := a.users[i], a.users[1-i], a.any(a.documents...)
	switch plot {
	case "both": // two users edit one document
		if a.oneIn(2) {
			return a.interleave(a.session(u, doc), a.session(v, doc))
		}
		return around(a.session(u, doc), 1, a.session(v, doc)...)
	case "turns":
		name := a.any(doc, doc, drawnDatabase)
		return slices.Concat(a.session(u, name), a.session(v, name), a.sometimes(2, a.session(u, name)...))
	case "taken": // an open document is renamed or deleted
		steps := append([]string{a.any(a.file(v, doc), v+": remove "+doc)}, a.sometimes(2, a.create(v, doc))...)
		return around(a.session(u, doc), 1+a.IntN(2), steps...)
	case "idle": // a program stays open while the other user works
		idle := a.session(u, drawnDatabase)
		return around(idle, len(idle)-1, append(a.sometimes(4, "part"), a.session(v, drawnDatabase)...)...)
	case "commits":
		return a.interleave(a.session(u, drawnDatabase), a.session(v, drawnDatabase))
	case "reuse":
		again := append([]string{v + ": remove " + drawnScan, a.create(v, drawnScan)}, a.sometimes(4, a.file(v, drawnScan))...)
		filed := append([]string{a.file(u, drawnScan)}, a.sometimes(4, a.create(u, drawnScan))...)
		return append(a.apart(), a.interleave(filed, again)...)
	case "empty":
		page := "docs/" + a.word() + ".txt"
		written := pick(a.author, []string{a.create(v, page)}, append([]string{v + ": empty " + page}, a.session(v, page)...))
		return append(a.apart(), a.interleave([]string{u + ": empty " + page}, written)...)
	case "server": // a program only reads
		name := a.any(doc, drawnDatabase)
		return slices.Concat([]string{a.open(a.any(a.nodes...), name)}, a.session(v, name), []string{"deliver"})
	}
	var steps []string
	for range 4 + a.IntN(8) {
		user := a.any(u, v)
		steps = append(steps, a.any(a.open(user, doc), a.open(user, doc), a.change(user, doc), a.change(user, doc), a.change(user, doc),
			a.close(user, doc), a.any(a.create(user, doc), user+": empty "+doc), a.any(user+": remove "+doc, a.file(user, doc))))
	}
	return steps
}
