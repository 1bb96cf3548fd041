package sim

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A script says what happens in a run, one step a line. The seed decides all that the lines leave open.
// docs/dev/simulator.md has the language.
type script struct {
	Seed  uint64
	Lines []string
}

func parseScript(text string) (s script, err error) {
	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(" "+line, " #") // a name may end in #
		line = strings.TrimSpace(line)
		if seed, ok := strings.CutPrefix(line, "seed "); ok {
			if s.Seed, err = strconv.ParseUint(seed, 10, 64); err != nil {
				return s, err
			}
		} else if line != "" {
			s.Lines = append(s.Lines, line)
		}
	}
	return s, nil
}

func (s script) String() string {
	return fmt.Sprintf("seed %d\n%s\n", s.Seed, strings.Join(s.Lines, "\n"))
}

// A step is what a line says after its colon.
type step struct {
	verb string
	args []string
}

func (s step) String() string { return strings.Join(append([]string{s.verb}, s.args...), " ") }

// A misspelling is the panic of a line that means nothing.
type misspelling string

func (s step) arg(i int) string {
	if i >= len(s.args) {
		panic(misspelling("an operand is missing"))
	}
	return s.args[i]
}

func (s step) has(word string) bool { return slices.Contains(s.args, word) }

// option returns the value of the operand NAME=VALUE, or "".
func (s step) option(name string) string {
	for _, arg := range s.args {
		if value, ok := strings.CutPrefix(arg, name+"="); ok {
			return value
		}
	}
	return ""
}

// duration and number read a word of a script. A word that is not there is zero.
func duration(word string) time.Duration { return parseWord(word, time.ParseDuration) }
func number(word string) int             { return parseWord(word, strconv.Atoi) }

func parseWord[T any](word string, parse func(string) (T, error)) T {
	value, err := parse(word)
	if err != nil && word != "" {
		panic(misspelling(err.Error()))
	}
	return value
}

// play does what the lines say, until the judge finds a fault.
func (c *cluster) play(lines ...string) {
	for _, line := range lines {
		if len(c.Faults) == 0 {
			c.Played++
			c.guard(line, func() { c.playLine(line) })
		}
	}
}

// guard turns a misspelling into a fault of the script.
func (c *cluster) guard(line string, f func()) {
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case misspelling:
			c.fail("script", "%s: %s", line, cause)
		default:
			panic(cause)
		}
	}()
	f()
}

func (c *cluster) playLine(line string) {
	head, tail, ofNode := strings.Cut(line, ":")
	if !ofNode {
		c.do(parseStep(head))
		return
	}
	who, s := parseStep(head), parseStep(tail)
	if g := c.guest(who.verb); g != nil {
		g.do(s)
		return
	}
	switch n := c.node(who.verb); {
	case len(who.args) == 0:
		n.do(s)
	case who.arg(0) == "at":
		n.traps = append(n.traps, parseTrap(who.args[1:], s))
	case who.arg(0) == "locked":
		c.clients.Go(func() { c.guard(line, func() { n.doLocked(s) }) })
	default:
		panic(misspelling(`want "at" or "locked" after the node`))
	}
}

func parseStep(text string) step {
	words := strings.Fields(text)
	if len(words) == 0 {
		panic(misspelling("a word is missing"))
	}
	return step{words[0], words[1:]}
}

// do takes a step of the whole cluster.
func (c *cluster) do(s step) {
	c.note("%s", s)
	if c.bucket == nil && (s.verb == "store" || s.verb == "recover") {
		panic(misspelling("the cluster has no store"))
	}
	switch s.verb {
	case "cluster":
		c.configure(s)
	case "node":
		c.addNode(s)
	case "fleet":
		c.fleet.do(step{s.arg(0), s.args[1:]})
	case "guest":
		c.addGuest(s)
	case "sleep":
		time.Sleep(duration(s.arg(0)))
	case "agree":
		if c.writer != nil {
			c.writer.agree()
		} else if c.mixed != nil {
			c.mixed.agree(s.has("all"))
		} else if c.editors != nil {
			c.editors.agree()
		} else if c.private != nil {
			c.private.agree()
		} else {
			c.agree()
		}
		if things := s.option("once"); things != "" {
			c.checkOneName(strings.Split(things, ","))
		}
		if s.has("tidy") {
			c.checkTidy(list(c.nodes[0].dir))
		}
	case "deliver":
		c.editors.deliver()
	case "part":
		c.part()
	case "writer":
		c.beginWriter(s)
	case "work":
		c.writer.work(s)
	case "expect":
		c.expect(s.args)
	case "store":
		c.bucket.do(s)
	case "recover":
		c.bucket.recover()
	default:
		panic(misspelling("no such step"))
	}
}

// do takes a step at one node.
func (n *node) do(s step) {
	if n.c.private != nil && n.c.private.step(n, s) {
		return
	}
	if n.c.feature != nil && n.featureStep(s) || n.c.mixed != nil && n.mixedStep(s) || n.c.editors != nil && n.c.editors.step(n, s) {
		return
	}
	if v, ok := verbs[s.verb]; ok && n.lazy {
		n.throughMount(v, s)
		return
	} else if ok {
		n.c.ledger.act(n, v, n.withCurrentName(s))
		return
	}
	n.c.note("%s: %s", n.name, s)
	if disruption, ok := disruptions[s.verb]; ok {
		n.c.ledger.disturbed = true
		n.c.noteDisruption()
		disruption(n, s)
		return
	}
	if do, ok := storeSteps[s.verb]; ok && n.c.bucket != nil && !n.noStore {
		do(n, s)
		return
	}
	switch s.verb {
	case "sleep":
		time.Sleep(duration(s.arg(0)))
	case "meet":
		n.meet(n.c.node(s.arg(0)), duration(s.arg(1)))
	case "backup":
		if s.has("stopped") {
			n.stopForBackup()
		}
		n.backUp()
	case "lock":
		n.lock(s.arg(0), s.has("batch"))
	case "unlock":
		n.unlock(s.arg(0))
	case "hold":
		n.hold(s.arg(0), s.arg(1))
	case "release":
		n.release()
	case "read":
		n.download(s.arg(0))
	case "pin", "unpin":
		n.pin(s.arg(0), s.verb == "pin")
	case "wait":
		n.wait()
	default:
		panic(misspelling("no such step"))
	}
}
