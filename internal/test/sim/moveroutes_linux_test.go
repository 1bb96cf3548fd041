package sim

import (
	"slices"
	"strings"
	"testing"

	"resonate/internal/test/level"
)

// A moveOutcome is what two users do without knowing of each other, first A and then B, and what all must have then.
type moveOutcome struct {
	name, a, b string
	want       string
	checks     string // further lines
}

const (
	moveStart  = "D/a=a D/b=b D/S/c=c E/d=d f=f"
	unchangedD = "D/a=a D/b=b D/S/c=c "
	renamedD   = "N/a=a N/b=b N/S/c=c "
)

var moveOutcomes = []moveOutcome{
	{"rename", "move D N", "sleep 1ms", renamedD + "E/d=d f=f", "B: same-inode N/b\nA,B: history"},
	{"chain", "move D N; mkdir P; move N P/N; move P Q", "sleep 1ms", "Q/N/a=a Q/N/b=b Q/N/S/c=c E/d=d f=f",
		"B: same-inode Q/N/b\nA,B: history"},
	{"ignored files", "move D N", "write D/S/x.tmp=x", renamedD + "!D/* ...", "B: files N/S/x.tmp=x ...\nA: files !*.tmp=x ..."},
	{"changes inside", "move D N", "write D/a=1 D/n=n; rm D/b", "N/a=1 N/n=n N/S/c=c E/d=d f=f", ""},
	{"changes inside a chain", "move D/S D/T; move D N; move N E/N", "write D/S/c=1 D/n=n; rm D/a",
		"E/N/b=b E/N/n=n E/N/T/c=1 E/d=d f=f", ""},
	{"renames inside", "move D N", "move D/a a; move f D/f; move D/S D/T", "a=a N/b=b N/f=f N/T/c=c E/d=d", ""},
	{"a file is saved", "move f E/f", "move f f.bak; write f=1; rm f.bak", unchangedD + "E/d=d E/f=1", ""},
	{"both change others", "write D/a=1; rm D/S; move D N", "write D/b=2; rm D/a", "N/a=1 N/b=2 E/d=d f=f", ""},
	{"both edit before", "write D/a=1; move D N", "write D/a=2", "N/a*=1 N/a*=2 N/b=b N/S/c=c E/d=d f=f", ""},
	{"both edit after", "move D N; write N/a=1", "write D/a=2", "N/a*=1 N/a*=2 N/b=b N/S/c=c E/d=d f=f", ""},
	{"renamed and back", "move D N; move N D", "write D/a=1", "D/a=1 D/b=b D/S/c=c E/d=d f=f", ""},
	{"both rename", "move D N", "move D M", "M/a=a M/b=b M/S/c=c E/d=d f=f", ""},
	{"both change and rename", "write D/a=1; move D N", "move D M; write M/b=2", "M/a=1 M/b=2 M/S/c=c !N/* ...", ""},
	{"both choose one name", "write D/a=1; move D N", "move D N; write N/b=2", "N/a=1 N/b=2 N/S/c=c E/d=d f=f", ""},
	{"both edit and rename", "write D/a=1; move D N", "write D/a=2; move D N", "N/a*=1 N/a*=2 N/b=b N/S/c=c E/d=d f=f", ""},
	{"each ends at a name of the other", "move D N; move N M", "move D M; move M N", "*/a=a */b=b */S/c=c ...", ""},
	{"deleted as a whole", "move D N", "rm D", renamedD + "E/d=d f=f", ""},
	{"vim", "move f f.bak; write f=1; rm f.bak", "write f=2", unchangedD + "E/d=d f*=1 f*=2", ""},
	{"Word", "write new=1; move f old; move new f; rm old", "write f=2", unchangedD + "E/d=d f*=1 f*=2", ""},
	{"rotation", "move f g; write f=1", "write f=2", unchangedD + "E/d=d g=f f*=1 f*=2", ""},
	// A scan finds the moves of the single files, which the edit follows. Otherwise it keeps its name.
	{"swap", "move D T; move E D; move T E", "write E/d=1", "*/d=1 E/a=a E/b=b E/S/c=c !*conflict* ...", ""},
	{"moved and copied back", "move E O; cp O E", "write E/n=n", unchangedD + "E/d=d E/n=n O/d=d f=f", ""},
	{"trash", "mkdir .trash; move E .trash/E", "write E/d=1", unchangedD + "E/d=1 .trash/E/d=d f=f", ""},
	{"each into the other", "move D E/D", "move E D/E", "D/E/d=d E/D/a=a E/D/b=b E/D/S/c=c f=f", ""},
	{"maildir", "move f E/f.S", "move f E/f.F", unchangedD + "E/d=d E/f.F=f", ""},
	{"two directories of one name", "write U/x=x; move U N", "write U/y=y", unchangedD + "E/d=d f=f N/x=x U/y=y", ""},
	{"two new directories are named", "mkdir U; move U N; write N/x=x", "mkdir U; move U M; write M/y=y",
		unchangedD + "E/d=d f=f N/x=x M/y=y", ""},
	{"two new files are named", "write u=x; move u x", "write u=y; move u y", unchangedD + "E/d=d f=f x=x y=y", ""},
	{"the later renamer has edited", "move D N", "write D/b=2; move D N", "N/a=a N/b=2 N/S/c=c E/d=d f=f", ""},
}

// moveRoutes are the ways in which the nodes hear of each other. $A and $B stand for the steps of the users.
var moveRoutes = []struct{ name, cluster, script string }{
	{"connected", "node A\nnode B", "A: stall 2s\nA: do $A\nB: do $B"},
	{"away", "node A\nnode B", "A: cut 1m\nA: do $A\nB: do $B"},
	{"away with locks", "cluster locks\nnode A\nnode B", "B: stop 1m\nsleep 20s\nA: do $A\nB: do $B"},
	{"third node after the mover", "cluster chain\nnode A\nnode C\nnode B", "B: cut 1m\nA: do $A\nB: do $B\nsleep 5s\nA: cut 90s"},
	{"third node before the mover", "cluster chain\nnode A\nnode C\nnode B", "A: cut 1m\nA: do $A\nB: do $B\nsleep 5s\nB: cut 90s"},
	{"passes", "node A\nnode B", "A: stop 10s\nB: stop 10100ms\nsleep 2s\nA: do $A\nB: do $B"},
	{"store, mover first", "cluster store\nnode A\nnode B", "B: stop 1m\nsleep 2s\nA: do $A\nB: do $B\nsleep 20s\nA: stop 90s"},
	{"store, mover last", "cluster store\nnode A\nnode B",
		"store away 10s\nA: do $A\nA: kill 1m\nB: do $B\nsleep 40s\nB: sync\nB: stop 90s"},
}

// TestMoveOutcomes wants the same result by each route.
func TestMoveOutcomes(t *testing.T) {
	level.E2E(t)
	for _, o := range moveOutcomes {
		o.playRoutes(t, moveStart)
	}
}

// TestCrossedMovesAreListed has one user move a file, while the other edits it and renames its directory.
// That node cannot follow, so both have to list a split.
func TestCrossedMovesAreListed(t *testing.T) {
	level.E2E(t)
	for _, o := range []moveOutcome{
		{"into", "move f D/f", "move D N; write f=1", "f=1 N/f=f ...", "A,B: splits f=N/f"},
		{"out of", "move D/a a", "move D N; write N/a=1", "N/a=1 a=a ...", "A,B: splits N/a=a"},
		{"inside", "move D/a D/x", "move D N; write N/a=1", "N/a=1 N/x=a ...", "A,B: splits N/a=N/x"},
		{"inside, renamed twice", "move D/a D/x", "move D M; move M N; write N/a=1", "N/a=1 N/x=a ...", "A,B: splits N/a=N/x"},
	} {
		o.playRoutes(t, moveStart)
		o.name, o.a, o.b = o.name+", directory first", o.b, o.a
		o.playRoutes(t, moveStart)
	}
}

// TestRenameOverAnEqualFile has two files with one content and date. Only its inode shows that the target has changed.
func TestRenameOverAnEqualFile(t *testing.T) {
	level.E2E(t)
	for _, o := range []moveOutcome{
		{"alone", "move D/b f", "sleep 1ms", "D/ f=b", ""},
		{"the target is deleted", "move D/b f", "rm f", "D/ f=b", ""},
		{"the target is edited", "move D/b f", "write f=1", "D/ f*=b f*=1", ""},
		{"each over the other", "move D/b f", "move f D/b", "D/b=b f=b", ""},
	} {
		o.playRoutes(t, "D/b=b f=b")
	}
}

// TestSavedAndRenamedAtOnce leaves the daemon no time between a save and a rename. Without a daemon, nothing shows that
// a save with a new inode is the same file.
func TestSavedAndRenamedAtOnce(t *testing.T) {
	level.E2E(t)
	const start, theirs = "D/b=b f=f", "write f=2"
	for _, save := range []struct{ name, steps, except string }{
		{"edited and renamed", "write f=1, move f $TO", ""},
		{"renamed and edited", "move f $TO, write $TO=1", ""},
		{"replaced and renamed", "write t=1, move t f, move f $TO", "passes"},
		{"renamed and replaced", "move f $TO, write t=1, move t $TO", "passes"},
		{"saved by vim and renamed twice", "move f f.bak, write f=1, rm f.bak, move f t, move t $TO", "passes"},
	} {
		toG := strings.ReplaceAll(save.steps, "$TO", "g")
		// The daemon has to watch Q by then, also if it pauses after callsInRow system calls.
		toNewDir := "mkdir P, mkdir P/Q, sleep 1ms, " + strings.ReplaceAll(save.steps, "$TO", "P/Q/g")
		for _, o := range []moveOutcome{
			{"alone", toG, "sleep 1ms", "D/b=b g=1", ""},
			{"against an edit", toG, theirs, "D/b=b g*=1 g*=2", "A,B: splits"},
			{"into a new directory", toNewDir, theirs, "D/b=b P/Q/g*=1 P/Q/g*=2", "A,B: splits"},
			{"against a rename", toG, "move f h", "D/b=b h=1", "A,B: splits"},
			{"against the same rename", toG, "move f g", "D/b=b g=1", "A,B: splits"},
		} {
			o.name = save.name + "/" + o.name
			o.playRoutes(t, start, save.except)
		}
	}
	unwatched := "mkdir P, mkdir P/Q, move f P/Q/g, write P/Q/g=1"
	moveOutcome{"into a directory without a watch", unwatched, theirs, "D/b=b P/Q/g*=1 P/Q/g*=2", "A,B: splits"}.playRoutes(t, start)
	// Neither an inode nor an event connects the two names.
	unseen := "mkdir P, mkdir P/Q, write t=1, move t f, move f P/Q/g"
	moveOutcome{"replaced and moved into a directory without a watch", unseen, theirs, "D/b=b P/Q/g=1 f=2", "A,B: splits f="}.playRoutes(t, start)
}

// playRoutes runs a subtest for each route. The nodes begin with the files of start. Users pause after each step,
// unless a comma follows it.
func (o moveOutcome) playRoutes(t *testing.T, start string, except ...string) {
	pauses := strings.NewReplacer(";", "; sleep 200ms;", ",", ";")
	slowly := func(steps string) string { return pauses.Replace(steps+";") + " sleep 1ms" }
	for _, route := range moveRoutes {
		if slices.Contains(except, route.name) {
			continue
		}
		t.Run(o.name+"/"+route.name, func(t *testing.T) {
			text := strings.Join([]string{
				route.cluster, "A: write " + start, "A,B: ignore *.tmp", "rest", "sleep 20s", "B: inode D/b",
				strings.NewReplacer("$A", slowly(o.a), "$B", slowly(o.b)).Replace(route.script),
				"rest", "A,B: files " + o.want, "A,B: deleted", o.checks,
			}, "\n")
			report(t, simulate(t, 1, *simLogs, func(c *cluster) { c.playFeature(text) }))
		})
	}
}
