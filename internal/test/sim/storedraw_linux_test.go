package sim

import (
	"slices"
	"strings"
	"testing"
)

// TestRandomStores is TestRandomClusters for nodes that sync through an encrypted store.
func TestRandomStores(t *testing.T) { searchSeeds(t, drawStore, runsOr(2)) }

var (
	storeDisruptions = []string{"fail", "away", "hang", "lose", "lose", "alter", "cut", "rollback", "rollback"}

	// storeLabels are the requests at which traps lie.
	storeLabels = []string{
		"store.put.packs", "stored.put.packs", "stored.put.trees", "store.put.heads", "stored.put.heads", "store.delete.",
		"stored.delete.", "stored.list.heads", "store.get.packs", "store.get.trees", "apply.", "commit.",
	}
	collectLabels = []string{
		"stored.list.", "store.get.packs", "stored.put.packs", "store.put.heads", "stored.put.heads", "store.delete.packs",
		"stored.delete.packs",
	}
)

// A storeAuthor draws a script for a cluster with a store.
type storeAuthor struct {
	*author
	turns, cables bool
	faults        []string // of the store
	on            string   // with turns: the node that runs
}

// drawStore returns the script of a seed. Half of the clusters are never on together, and a quarter also has direct
// sessions.
func drawStore(seed uint64, without []string) script {
	a := &storeAuthor{author: newAuthor(seed, append([]string{"copy", "full", "fail"}, without...))}
	if !a.calm {
		a.faults = a.some(storeDisruptions, pick(a.author, 1, 2, 4))
	}
	if a.turns = a.oneIn(2) && a.allows("turns"); !a.turns {
		a.cables = a.oneIn(2) && a.allows("cables")
	}
	a.say("cluster store", only(a.turns, "turns"), only(a.cables, "cables"), a.maybe(12, "locks"), a.maybe(4, "yield=20"))
	for range pick(a.author, 2, 2, 3) {
		a.join()
	}
	if slices.Contains(a.disruptions, "restore") || a.oneIn(3) { // the backup of a node that has not met the store is another node
		a.say("agree")
	}
	for range pick(a.author, 1, 1, 2) {
		a.round()
	}
	if a.oneIn(2) {
		a.say("recover")
	}
	a.say("store restore-all")
	return script{seed, a.lines}
}

func only(wanted bool, word string) string {
	if wanted {
		return word
	}
	return ""
}

// join adds a node, whose user may begin at once.
func (a *storeAuthor) join() {
	a.on = string(rune('A' + len(a.nodes)))
	a.nodes = append(a.nodes, a.on)
	a.say("node", a.on, a.maybe(4, "tick=4ms", "tick=1s"), a.maybe(3, "reuses"), a.maybe(2, "history=1", "history=1000"))
	for range a.IntN(3) {
		a.say(a.on+":", a.deed())
	}
}

// round is some steps of users, between rounds of the store and things that go wrong.
func (a *storeAuthor) round() {
	if a.users = a.nodes; a.oneIn(3) {
		a.users = []string{pick(a.author, a.nodes...)}
	}
	if slices.Contains(a.faults, "rollback") && a.oneIn(2) {
		a.say("store snapshot")
	}
	if slices.Contains(a.disruptions, "restore") {
		a.say(pick(a.author, a.nodes...)+":", "backup")
	}
	plots := append(a.some([]string{"fault", "fault", "disruption", "interrupt", "collect"}, 2), "deed", "deed")
	for range pick(a.author, 4, 6, 8, 12) {
		user := pick(a.author, a.users...)
		if a.turns && user != a.on && !a.oneIn(4) { // else the user works while the daemon is off
			a.turn(user)
		}
		a.plot(pick(a.author, plots...), user)
		switch a.IntN(4) {
		case 0:
			a.say("sleep", a.upTo(pick(a.author, storeQuiet/2, 2*storeQuiet, storePoll)))
		case 1:
			a.say(user+":", "sync")
		case 2:
			a.visit(pick(a.author, a.nodes...))
		}
	}
	if len(a.nodes) < 4 && a.oneIn(10) && a.allows("join") {
		a.join()
		if a.turns { // it reads the store before the others can repair it
			a.turn(a.on)
		}
		a.visit(a.on)
	}
	a.say("agree")
	a.on = a.nodes[len(a.nodes)-1]
}

func (a *storeAuthor) turn(node string) {
	a.on = node
	a.say(node+":", "turn", only(!a.calm && a.oneIn(4) && a.allows("kill"), "abrupt"))
}

// visit has a node run a round.
func (a *storeAuthor) visit(node string) {
	if a.turns && node != a.on {
		a.turn(node)
	}
	a.say(node+":", "sync")
}

func (a *storeAuthor) plot(plot, user string) {
	switch {
	case plot == "fault" && len(a.faults) > 0:
		a.say(a.fault())
	case plot == "disruption" && len(a.disruptions) > 0:
		a.say(pick(a.author, a.nodes...)+":", pick(a.author, a.disruptions...), a.upTo(2*storePoll))
	case plot == "interrupt":
		a.say(user+":", a.deed())
		a.interrupt(pick(a.author, user, pick(a.author, a.nodes...)), storeLabels)
	case plot == "collect":
		a.say(user+":", a.deed())
		a.say(user+":", "sync")
		if a.oneIn(2) {
			a.interrupt(user, collectLabels)
		}
		for _, node := range slices.Compact(append(a.some(a.nodes, 2), user)) {
			a.say(node+":", "collect")
		}
		a.say("sleep", a.upTo(2*storeQuiet))
	default:
		a.say(user+":", a.deed())
	}
}

// interrupt sets a trap at a request.
func (a *storeAuthor) interrupt(node string, labels []string) {
	steps := []string{a.deed()}
	if !a.calm && a.allows("kill") {
		steps = append(steps, "kill "+a.upTo(storeQuiet), "kill "+a.upTo(2*storePoll))
	}
	if slices.Contains(a.disruptions, "power") {
		steps = append(steps, "power "+a.upTo(storePoll))
	}
	if len(a.faults) > 0 {
		steps = append(steps, a.fault())
	}
	a.say(node, "at", pick(a.author, labels...)+":", pick(a.author, steps...))
}

// fault returns a step in which the store goes wrong.
func (a *storeAuthor) fault() string {
	words := []string{"store", pick(a.author, a.faults...)}
	switch words[1] {
	case "fail", "away", "hang":
		words = append(words, a.upTo(3*storePoll))
	case "rollback":
		words[1] = pick(a.author, "rollback", "rollback", "snapshot")
	default:
		words = append(words, pick(a.author, "packs", "packs", "trees", "heads"), only(a.oneIn(3), "all"))
	}
	return strings.Join(words, " ")
}
