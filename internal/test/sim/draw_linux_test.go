package sim

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"
)

// An author draws the script of one seed. Each script has a mix of its own, with some things often and others never,
// so that rare pairs meet (Groce and others, "Swarm testing").
type author struct {
	*rand.Rand
	without     []string // verbs, options and plots that it leaves out
	lines       []string
	nodes       []string
	calm        bool // nothing goes wrong, and users change the same paths at once
	locks       bool
	large       bool // a user makes a large directory
	fat         bool // some disks have the file IDs of FAT under Windows
	holds       bool // a user holds a lock throughout, if there are locks
	paths       []string
	verbs       []string // each as many times as it is likely
	disruptions []string
	sizes       []string
	trip        time.Duration // about how long a change takes to a peer

	lazy      bool // some nodes have files on demand
	lazyNodes []string

	users []string      // the nodes that have a user in this round
	pace  time.Duration // of this round
	focus string        // the path of the next deeds; "": any
	words int
	isDir map[string]bool // a guess at what stands in the folder, so that most steps succeed
}

var (
	// allPaths are few, so that users meet. Each may be a file or a directory.
	allPaths = []string{"a", "b", "a/a", "b/a", "c", "a/b", "b/b", "a/a/a", "c/a", "b/a/a", "a/a/b", "d"}

	basicVerbs = []string{"create", "create", "mkdir", "remove", "save"}
	otherVerbs = []string{
		"create", "mkdir", "remove", "rm-r", "overwrite", "save", "edit", "edit", "move", "move", "swap", "link", "chmod",
		"symlink", "touch", "tag",
	}
	allDisruptions = []string{
		"kill", "kill", "stop", "power", "power", "cut", "cut", "stall", "full", "fail", "restore", "restore", "copy",
	}

	// labels are where traps lie. A word stands for all labels that begin with it.
	labels = []string{
		"apply.", "apply.", "apply.", "apply.swap", "apply.swap", "apply.intent", "apply.back", "apply.r", "history.move",
		"publish", "fetch.", "build.", "aside.", "commit.", "commit.index", "recover.", "flush",
	}
)

// calmEach is of how many seeds one draws a script without faults. The rule of time holds for all its changes.
const calmEach = 6

// fatEach is of how many seeds one draws disks on which a file's ID changes when it moves. They have no hard links, a
// lock cannot follow a rename there, and without times of birth a restored backup looks like a loss of power.
const fatEach = 7

// draw returns the script of a seed. It leaves out the verbs, options and plots that are named.
func draw(seed uint64, without []string) script { return newAuthor(seed, without).script(seed) }

func newAuthor(seed uint64, without []string) *author {
	a := &author{Rand: rand.New(rand.NewPCG(seed, 1)), without: without, isDir: make(map[string]bool)}
	if a.calm = seed%calmEach == 0 && a.allows("calm") || !a.allows("faults"); a.calm {
		a.without = slices.Concat(without, allDisruptions, []string{"absence"})
	}
	if a.fat = seed%fatEach == 0 && a.allows("fat"); a.fat {
		a.without = slices.Concat(a.without, []string{"link", "hold", "restore"})
	}
	a.paths = slices.Clone(allPaths[:pick(a, 1, 2, 2, 3, 4, 4, 6, 8, len(allPaths))])
	a.verbs = append(a.some(otherVerbs, 2), basicVerbs...)
	a.disruptions = a.some(allDisruptions, pick(a, 2, 4, 8))
	a.sizes = append(a.some([]string{"long"}, 3), "")
	if a.oneIn(50) && a.allows("huge") {
		a.sizes = append(a.sizes, "huge")
	}
	a.large = a.oneIn(40) && a.allows("many")
	a.holds = (a.oneIn(6) || a.calm && a.oneIn(3)) && a.allows("hold") // the judge knows most without disruptions
	return a
}

func (a *author) script(seed uint64) script {
	a.cluster()
	a.backUp(3)
	if !a.oneIn(8) { // else users begin before the nodes have met
		a.say("agree")
	}
	if a.lazy {
		a.populate()
	}
	if a.large {
		a.largeDirectory()
	}
	var long *longLock
	if a.holds {
		long = a.beginLongLock()
	}
	for range 1 + a.IntN(3) { // later work often mends what has gone wrong, so it pays to look in between
		if a.backUp(2); a.holds {
			long.steps()
		}
		if a.locks && a.oneIn(pick(a, 10, 40)) && a.allows("crowd") {
			a.crowd()
		}
		a.round()
	}
	if a.holds {
		a.say(long.holder+":", "release")
		a.say("agree")
	}
	return script{seed, a.lines}
}

func pick[T any](a *author, of ...T) T { return of[a.IntN(len(of))] }

func (a *author) oneIn(n int) bool        { return n > 0 && a.IntN(n) == 0 }
func (a *author) allows(word string) bool { return !slices.Contains(a.without, word) }

// some returns one in n of the words, a few of them several times.
func (a *author) some(words []string, n int) (chosen []string) {
	for _, word := range words {
		if times := pick(a, 1, 1, 4); a.oneIn(n) && a.allows(word) {
			chosen = append(chosen, slices.Repeat([]string{word}, times)...)
		}
	}
	return chosen
}

// maybe returns a word or an option once in n times.
func (a *author) maybe(n int, words ...string) string {
	word := pick(a, words...)
	if name, _, _ := strings.Cut(word, "="); a.oneIn(n) && a.allows(name) {
		return word
	}
	return ""
}

func (a *author) say(words ...string) {
	a.lines = append(a.lines, strings.Join(strings.Fields(strings.Join(words, " ")), " "))
}

// upTo returns a round time, for a script that is easy to read.
func (a *author) upTo(most time.Duration) string {
	unit := most / 20
	return (unit * time.Duration(1+a.IntN(20))).String()
}

func (a *author) cluster() {
	locks := a.maybe(2, "locks")
	if a.calm && locks == "" { // most waits are for locks
		locks = a.maybe(2, "locks")
	}
	a.locks = locks != ""
	if a.holds = a.holds && a.locks && !a.lazy; a.holds {
		locks += " locker"
	}
	lag, events := a.maybe(3, "lag=10ms", "lag=100ms"), a.maybe(2, "events=1ms", "events=20ms")
	options := step{args: []string{lag, events}}
	a.trip = 20*time.Millisecond + 2*(duration(options.option("lag"))+duration(options.option("events")))
	a.say("cluster", locks, a.maybe(4, "chain", "star"), lag, events, a.maybe(2, "yield=2", "yield=20"))
	sites, folds := a.maybe(5, "site") != "", a.maybe(8, "folds")
	if folds != "" {
		a.paths = append(a.paths, "c", "C", "C/a")
	}
	for i := range a.size() {
		var options []string
		if sites {
			options = append(options, pick(a, "site=x", "site=y"))
		}
		if i > 0 && a.oneIn(2) { // the judge reads the whole folder at the first node
			options = append(options, folds)
		}
		a.node(append(options, a.lazyOptions())...)
	}
}

// size returns a number of nodes. A run costs about the square of that, and most faults need two or three.
func (a *author) size() int {
	if a.oneIn(10) {
		return pick(a, 4, 4, 4, 4, 5, 5, 6, 7)
	}
	return pick(a, 2, 3)
}

func (a *author) node(options ...string) {
	name := string(rune('A' + len(a.nodes)))
	a.nodes = append(a.nodes, name)
	if a.large { // the judge knows nothing of bursts
		options = append(options, "burst=500")
	}
	if a.fat {
		options = append(options, a.maybe(2, "fat"))
	}
	a.say("node", name, strings.Join(options, " "), a.maybe(3, "tick=4ms", "tick=1s", "tick=2s"), a.maybe(3, "reuses"),
		a.maybe(4, "slow=5ms", "slow=200ms"), a.maybe(20, "queue=4"))
}

// backUp has one node in n take a backup, if there are to be restores.
func (a *author) backUp(n int) {
	for _, node := range a.nodes {
		if slices.Contains(a.disruptions, "restore") && a.oneIn(n) {
			a.say("sleep", a.upTo(redialTime))
			a.takeBackup(node)
		}
	}
}

// takeBackup has a node take a backup. Half of them are of a stopped daemon: after the others, the rules for a crash
// apply, and hide those for a backup.
func (a *author) takeBackup(node string) { a.say(node+":", "backup", a.maybe(2, "stopped")) }

// round is some steps of users, with disruptions between them and in the middle of the daemons' work.
func (a *author) round() {
	a.users = a.nodes
	if a.oneIn(3) { // of a lone user's work the judge knows the one right outcome
		a.users = []string{pick(a, a.nodes...)}
	}
	a.pace = pick(a, 2*time.Millisecond, 40*time.Millisecond, 400*time.Millisecond)
	if a.locks && a.oneIn(8) && a.allows("lock") {
		a.contend()
	}
	plots := append(a.some([]string{"disruption", "trap", "ambush", "crash", "lock", "wait", "unpack"}, 2), "deed")
	if a.calm && a.allows("cross") {
		plots = append(plots, "cross")
	}
	if a.lazy {
		plots = append(plots, "demand", "demand")
	}
	sleepEach := pick(a, 1, 2, 5)
	for range pick(a, 2, 3, 5, 8) {
		switch plot, user := pick(a, plots...), pick(a, a.users...); {
		case plot == "disruption" && len(a.disruptions) > 0:
			a.disruption()
		case plot == "trap":
			a.say(user, a.point(labels...)+":", a.deed())
		case plot == "ambush":
			a.ambush(user)
		case plot == "crash" && a.allows("kill"):
			a.crash(user)
		case plot == "demand":
			a.onDemand()
		case plot == "cross":
			a.cross()
		case plot == "unpack":
			a.unpack(user)
		case plot == "lock" && a.locks:
			a.underLock(user)
		case plot == "wait" && len(a.users) == 1:
			a.say(user+":", a.deed())
			a.say(user+":", "wait")
		default:
			a.say(user+":", a.deed())
		}
		if a.oneIn(sleepEach) {
			a.say("sleep", a.upTo(a.pace))
		}
	}
	a.say("agree")
}

// deed returns a step of a user. It tries a few times for one that would succeed if all were in sync.
func (a *author) deed() string {
	var verb, first, second string
	for range 8 {
		verb, first, second = pick(a, a.verbs...), pick(a, a.paths...), pick(a, a.paths...)
		if a.focus != "" && verbs[verb].twoPaths && a.oneIn(2) {
			second = a.focus
		} else if a.focus != "" {
			first = a.focus
		}
		if a.guess(verb, first, second) {
			break
		}
	}
	word := a.word()
	switch verb {
	case "create", "overwrite", "save":
		second = word + " " + pick(a, a.sizes...)
	case "edit":
		second = fmt.Sprint(word, " ", a.IntN(3))
	case "symlink", "tag":
		second = word
	case "chmod":
		second = pick(a, "700", "750", "755")
	case "touch":
		second = pick(a, "1s", "1h")
	case "mkdir", "remove", "rm-r":
		second = ""
	}
	return verb + " " + first + " " + second
}

// word returns one that no other step has.
func (a *author) word() string {
	a.words++
	return fmt.Sprint("w", a.words)
}

// guess tells whether a step would succeed, and notes roughly what it leaves.
func (a *author) guess(verb, first, second string) bool {
	isDir, exists := a.isDir[first]
	_, taken := a.isDir[second]
	hasPlace := func(p string) bool { return path.Dir(p) == "." || a.isDir[path.Dir(p)] }
	apart := !within(first, second) && !within(second, first)
	remove := func() { maps.DeleteFunc(a.isDir, func(p string, _ bool) bool { return within(p, first) }) }
	switch verb {
	case "create", "mkdir", "symlink", "save":
		if !hasPlace(first) || isDir || exists && verb != "save" {
			return false
		}
		a.isDir[first] = verb == "mkdir"
	case "overwrite", "edit":
		return exists && !isDir
	case "remove", "rm-r":
		remove()
		return exists
	case "move", "link":
		if !exists || !apart || !hasPlace(second) || taken && (isDir || a.isDir[second]) {
			return false
		}
		if a.isDir[second] = isDir; verb == "move" {
			remove()
		}
	case "swap":
		if !exists || !taken || !apart {
			return false
		}
		a.isDir[first], a.isDir[second] = a.isDir[second], isDir
	default:
		return exists
	}
	return true
}
