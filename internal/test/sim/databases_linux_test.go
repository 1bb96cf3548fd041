package sim

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"testing"
	"time"

	"resonate/internal/control"
)

// TestRandomDatabases draws users who read, write, resolve, restore and move one database, whose log often stays. See
// editors for what must hold.
func TestRandomDatabases(t *testing.T) { searchSeeds(t, drawDatabases, runsOr(5)) }

// The steps are added here, so that a copy of this one file measures an earlier commit.
func init() {
	programSteps["quit"] = (*editors).quit
	fileSteps["choose"] = (*editors).choose
	fileSteps["go-back"] = (*editors).goBack
	fileSteps["move-dir"] = (*editors).moveDir
}

func drawDatabases(seed uint64, without []string) script {
	a := &editorsAuthor{author: &author{Rand: rand.New(rand.NewPCG(seed, 15)), without: without}}
	a.say("cluster editors", a.maybe(2, "locks"), a.maybe(2, "chain"), a.maybe(3, "lag=10ms"), a.maybe(3, "events=20ms"), a.maybe(3, "yield=20"))
	a.nodes = []string{"A", "B", "C"}[:pick(a.author, 2, 3, 3)]
	for _, name := range a.nodes {
		a.say("node", name, a.maybe(2, "reuses"), a.maybe(2, "tick=4ms"), a.maybe(5, "slow=5ms"))
	}
	a.users = []string{"A", a.nodes[len(a.nodes)-1]}
	a.disruptions = a.some([]string{"cut", "part", "stop"}, 2)
	i := a.IntN(2)
	u, v := a.users[i], a.users[1-i]
	a.say(u+":", "create", drawnDatabase)
	a.round(a.work(a.any(u, v)))
	plots := slices.DeleteFunc([]string{"read", "choose", "go-back", "move-dir"}, func(plot string) bool { return !a.allows(plot) })
	on := func(user, verb string) string { return user + ": " + verb + " " + drawnDatabase }
	switch plot := a.any(plots...); plot {
	case "read": // one program stays open, and another only looks
		a.say(a.open(u, drawnDatabase))
		for range 1 + a.IntN(3) {
			for _, s := range []string{a.change(u, drawnDatabase), "deliver", "sleep 1s", a.open(v, drawnDatabase), a.close(v, drawnDatabase)} {
				a.say(s)
			}
			a.say("sleep", a.upTo(pick(a.author, 40*time.Millisecond, 20*time.Second)))
		}
		a.say(a.change(u, drawnDatabase))
		a.say("deliver")
		a.round([]string{a.any(a.close(u, drawnDatabase), on(u, "quit"))})
	case "choose":
		a.say("part")
		a.round(a.interleave(a.work(u), a.work(v)))
		a.say(on(a.any(a.nodes...), plot), a.any("mine", "theirs", "both"))
	case "go-back":
		a.say("sleep 5s")
		a.say(on(u, plot), "note")
		a.say("sleep 5s")
		for range 1 + a.IntN(2) {
			a.round(a.work(a.any(u, v)))
		}
		a.say(on(a.any(a.nodes...), plot))
	case "move-dir":
		a.round(append(a.apart(), a.interleave(a.work(u), []string{on(v, plot) + " archive"})...))
	}
	a.say("agree")
	return script{seed, a.lines}
}

// work is a session whose program may end without a checkpoint.
func (a *editorsAuthor) work(user string) []string {
	steps := a.session(user, drawnDatabase)
	if !a.oneIn(3) {
		steps[len(steps)-1] = user + ": quit " + drawnDatabase
	}
	return steps
}

// quit ends a program, which leaves the log and the shared memory.
func (e *editors) quit(p *program, _ step) {
	if c := p.database; c != nil {
		e.c.must(errors.Join(c.shared.Close(), c.log.Close(), c.main.Close()))
		e.programs = slices.DeleteFunc(e.programs, func(other *program) bool { return other == p })
	}
}

// mayCommand reports whether a node's daemon runs, and nothing has happened since the last "agree".
func (e *editors) mayCommand(n *node) bool {
	return n.daemon.serving && e.synced != nil && len(e.programs)+len(e.names) == 0
}

// expectRows records that a user has chosen the rows of a database, and given up all others.
func (e *editors) expectRows(name string, rows, others []string) {
	e.name(name).newest = rows
	for row, l := range e.lines {
		l.replaced = !slices.Contains(rows, row) && !slices.Contains(others, row)
	}
}

// choose resolves all conflicts in the same way, if a database has one conflict copy.
func (e *editors) choose(n *node, s step) {
	if !e.mayCommand(n) {
		return
	}
	ctx, cancel := context.WithTimeout(e.c.ctx, time.Minute)
	defer cancel()
	name, keep := s.arg(0), control.Keep(s.arg(1))
	list, err := n.daemon.replica.Conflicts(ctx, "")
	i := slices.IndexFunc(list, func(c control.Conflict) bool { return c.Path == name })
	if e.c.must(err); i < 0 || len(list[i].Copies) != 1 {
		return
	}
	rows, others := linesAt(n, name), linesAt(n, list[i].Copies[0].Path)
	switch keep {
	case control.KeepTheirs:
		rows, others = others, nil
	case control.KeepMine:
		others = nil
	}
	e.expectRows(name, rows, others)
	for _, c := range list {
		done, err := n.daemon.replica.Resolve(ctx, c.Path, keep)
		if err != nil {
			e.c.failAt("refused", name, "%s cannot resolve %s: %v", n.name, c.Path, err)
			return
		}
		for _, l := range e.lines {
			l.names[done.Copies[0].Now] = true
		}
	}
}

// goBack restores a database as it was at the step "go-back PATH note".
func (e *editors) goBack(n *node, s step) {
	name := s.arg(0)
	if !e.mayCommand(n) {
		return
	}
	if s.has("note") {
		notedRows[e] = rowsAt{time.Now(), linesAt(n, name)}
		return
	}
	noted, ok := notedRows[e]
	if delete(notedRows, e); !ok || slices.Equal(noted.rows, linesAt(n, name)) {
		return
	}
	ctx, cancel := context.WithTimeout(e.c.ctx, time.Minute)
	defer cancel()
	e.expectRows(name, noted.rows, nil)
	if _, err := n.daemon.replica.Restore(ctx, name, noted.at); err != nil {
		e.c.failAt("refused", name, "%s cannot restore %s with the rows %q: %v", n.name, name, noted.rows, err)
	}
}

type rowsAt struct {
	at   time.Time
	rows []string
}

// notedRows has the notes of goBack. A process runs one cluster at a time.
var notedRows = map[*editors]rowsAt{}

// moveDir renames the directory of a database.
func (e *editors) moveDir(n *node, s step) {
	from, to := s.arg(0), path.Join(s.arg(1), path.Base(s.arg(0)))
	if rows := linesAt(n, from); len(rows) > 0 && os.Rename(n.abs(path.Dir(from)), n.abs(s.arg(1))) == nil {
		e.noteMoved(from, to, rows)
	}
}
