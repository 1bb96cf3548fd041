package sim

import (
	"slices"
	"strings"

	"resonate/pkg/fs/safefs"
)

// A trap holds a daemon's goroutine in the middle of its work, while a step is taken.
type trap struct {
	point string // as the script has it
	label string // the daemon first has to reach a label that begins so; "": it has
	calls int    // then it makes so many system calls
	step  step
}

// parseTrap reads "LABEL", "+CALLS" or "LABEL +CALLS".
func parseTrap(point []string, s step) *trap {
	t := &trap{point: strings.Join(point, " "), step: s}
	for _, word := range point {
		if strings.HasPrefix(word, "+") {
			t.calls = number(word)
		} else {
			t.label = word
		}
	}
	return t
}

// atLabel is called before each labelled file operation. One label serves one trap, so that traps can wait in a row.
func (n *node) atLabel(l safefs.Label) {
	i := slices.IndexFunc(n.traps, func(t *trap) bool { return t.label != "" && strings.HasPrefix(string(l), t.label) })
	if i < 0 {
		return
	}
	if n.traps[i].label = ""; n.traps[i].calls == 0 {
		n.spring(i)
	}
}

// atCall is called before each system call. The first trap that waits for no label counts it.
func (n *node) atCall() {
	i := slices.IndexFunc(n.traps, func(t *trap) bool { return t.label == "" })
	if i < 0 {
		return
	}
	if n.traps[i].calls--; n.traps[i].calls <= 0 {
		n.spring(i)
	}
}

// spring takes the step on another goroutine: the daemon's may be inside a system call, with little stack.
func (n *node) spring(i int) {
	t, c := n.traps[i], n.c
	n.traps = slices.Delete(n.traps, i, i+1)
	done := make(chan struct{})
	c.clients.Go(func() {
		defer close(done)
		c.note("%s is at %s", n.name, t.point)
		c.asUser(func() { c.guard(t.step.String(), func() { n.do(t.step) }) })
	})
	if _, byUser := verbs[t.step.verb]; !byUser || !n.lazy { // a step through the mount needs the daemon
		<-done
	}
}
