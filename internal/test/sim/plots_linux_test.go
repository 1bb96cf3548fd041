package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// A plot is a few steps in an order that an even mix would rarely draw.

// contend has several users write to one path at once, each under its lock.
func (a *author) contend() {
	for range 2 + a.IntN(2) {
		a.say(pick(a, a.nodes...), "locked:", "save", "a", a.word(), pick(a, "", "long"))
	}
	a.say("agree")
}

// cross has several users change one path within milliseconds, without explicit locks.
func (a *author) cross() {
	a.onePath(func() {
		if _, exists := a.isDir[a.focus]; !exists && a.guess("create", a.focus, "") {
			a.say(pick(a, a.nodes...)+":", "create", a.focus, a.word(), pick(a, a.sizes...))
			a.say("sleep", (4 * a.trip).String())
		}
		texts, first := a.oneIn(2), a.IntN(len(a.nodes))
		for i := range 2 + a.IntN(2) {
			deed := fmt.Sprint("edit ", a.focus, " ", a.word(), " ", a.IntN(3))
			if !texts {
				deed = a.deed()
			}
			a.say(a.nodes[(first+i)%len(a.nodes)]+":", deed)
			a.say("sleep", a.upTo(3*time.Millisecond))
		}
	})
}

// blackout has a machine lose power while it is cut off. Its user goes on with the same path before it meets a peer.
func (a *author) blackout(node string) {
	a.onePath(func() {
		a.say(node+":", "cut 2s")
		a.say(node+":", a.deed())
		a.say(node+":", "power 1ms")
		a.say("sleep 1s")
		a.say(node+":", a.deed())
	})
}

// repeatedFailure has a node go back to before some of its user's work. The user goes on before it meets a peer.
func (a *author) repeatedFailure(node string) {
	a.takeBackup(node)
	a.say(node+":", a.deed())
	a.say("agree")
	a.restoreAlone(node)
	a.say(node+":", a.deed())
}

// restoreAlone restores a node while it is cut off.
func (a *author) restoreAlone(node string) {
	a.say(node+":", "cut 1s")
	a.say(node+":", "restore 1ms")
	a.say("sleep", a.upTo(time.Second))
}

// meetOutdated is like relapse, but the user goes on when the node has met only a peer that has missed the same work.
func (a *author) meetOutdated(node string) {
	others := slices.DeleteFunc(slices.Clone(a.nodes), func(n string) bool { return n == node })
	a.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	outdated, informed := others[0], strings.Join(others[1:], " ")
	a.onePath(func() {
		a.takeBackup(node)
		a.say(outdated+":", "cut 2s")
		a.say(outdated+":", "cut 6s", informed)
		a.say(node+":", a.deed())
		a.say("sleep 1s")
		a.say(node+":", "cut 5s", informed)
		a.say(node+":", "restore 1ms")
		a.say("sleep 3s")
		a.say(node+":", a.deed())
	})
}

// largeFiles is the size of a large directory. The product handles more than 100 changes in ways of their own.
const largeFiles = 110

// largeDirectory has a user make a large directory, and remove or rename it after a file in it has changed. The user's
// node may have gone back to a backup meanwhile.
func (a *author) largeDirectory() {
	user, top := pick(a, a.nodes...), pick(a, "a", "b")
	a.say(user+":", "many", top, a.word(), fmt.Sprint(largeFiles))
	a.isDir[top], a.isDir[top+"/f0"] = true, false
	a.paths = append(a.paths, top, top+"/f0")
	a.say("agree")
	restores := slices.Contains(a.disruptions, "restore")
	if restores {
		a.takeBackup(user)
	}
	a.say(pick(a, user, pick(a, a.nodes...))+":", "edit", top+"/f0", a.word(), "1")
	if restores {
		a.say("agree")
		a.restoreAlone(user)
	} else {
		a.say("sleep", a.upTo(2*a.trip))
	}
	verb, target := "rm-r", ""
	if a.oneIn(2) {
		verb, target = "move", "large"
	}
	a.say(user+":", verb, top, target)
	a.guess(verb, top, target)
}

// onePath has the deeds that f draws stay at one path, as far as they can.
func (a *author) onePath(f func()) {
	a.focus = pick(a, a.paths[:1+a.IntN(len(a.paths))]...)
	f()
	a.focus = ""
}

// ambush has a user change a path in the instants in which the daemon puts another user's change there.
func (a *author) ambush(user string) {
	victim := pick(a, a.nodes...)
	a.onePath(func() {
		a.say(user+":", a.deed())
		for range pick(a, 1, 2, 2, 3) {
			a.say(victim, a.point("apply.swap", "apply.swap", "apply.")+":", a.deed())
		}
	})
	a.say("sleep", a.upTo(a.trip))
}

// crash kills a daemon while it sends or takes a change, and perhaps again as it starts. The user goes on meanwhile.
func (a *author) crash(user string) {
	victim := pick(a, user, pick(a, a.nodes...), pick(a, a.nodes...))
	verb := "kill"
	if slices.Contains(a.disruptions, "power") && a.oneIn(2) {
		verb = "power"
	}
	a.onePath(func() {
		point := a.point("apply.", "apply.", "publish", "commit.", "aside.")
		var deed string
		if a.oneIn(3) { // a peer makes a directory in several steps
			a.say(user+":", "rm-r", a.focus)
			a.say(user+":", "mkdir", a.focus)
			a.say("sleep", pick(a, "0s", a.trip.String()))
			deed, point = "chmod "+a.focus+" 750", pick(a, "at apply.chmod", a.point("apply.mkdir"))
			a.isDir[a.focus] = true
		} else {
			deed = a.deed()
		}
		a.say(user+":", deed)
		a.say(victim, point+":", verb, a.upTo(a.trip))
		if a.oneIn(3) {
			a.say(victim, a.point("place.create", "place.create", "commit.", "recover.")+":", "kill", a.upTo(a.trip))
		}
		for range pick(a, 0, 1, 1, 2) {
			a.say("sleep", a.upTo(2*a.trip))
			a.say(user+":", a.deed())
		}
	})
	a.say("sleep", a.upTo(4*redialTime))
}

// unpack has a user make a directory with files in one instant, so that these travel as a bundle. Meanwhile somebody
// changes one of them, or something goes wrong.
func (a *author) unpack(user string) {
	top := pick(a, "a", "b", "c", "d")
	if _, taken := a.isDir[top]; taken {
		a.say(user+":", "rm-r", top)
		a.guess("rm-r", top, "")
		a.say("agree")
		a.say("sleep 3s") // the tombstones go
	}
	a.say(user+":", "mkdir", top)
	a.isDir[top] = true
	for _, name := range []string{"a", "b", "c"}[:1+a.IntN(3)] {
		a.focus = top + "/" + name
		a.say(user+":", "create", a.focus, a.word(), pick(a, a.sizes...))
		a.isDir[a.focus] = false
		a.paths = append(a.paths, a.focus)
	}
	for range 1 + a.IntN(2) {
		point := a.point("build.", "build.land", "fetch.", "apply.intent", "publish", "commit.")
		if a.focus = pick(a, top, top+"/a", top+"/a"); len(a.disruptions) > 0 && a.oneIn(2) {
			if verb := pick(a, a.disruptions...); verb != "copy" && verb != "restore" {
				a.say(pick(a, a.nodes...), point+":", verb, a.upTo(4*a.trip))
			}
		} else if a.oneIn(2) {
			a.say(pick(a, a.users...), point+":", a.deed())
		} else {
			a.say("sleep", a.upTo(a.trip))
			a.say(pick(a, a.users...)+":", a.deed())
		}
	}
	a.focus = ""
}

// point returns where a trap lies: at a label, a few system calls after one, or anywhere.
func (a *author) point(labels ...string) string {
	label := pick(a, labels...)
	if a.oneIn(10) {
		return fmt.Sprint("at +", 1+a.IntN(100))
	}
	return "at " + pick(a, label, fmt.Sprint(label, " +", 1+a.IntN(pick(a, 6, 20))))
}

// underLock has a user work under an explicit lock, while others may work without one.
func (a *author) underLock(user string) {
	if a.oneIn(2) {
		a.say(user, "locked:", a.deed())
		return
	}
	path := pick(a, "a", "b")
	a.say(user+":", "lock", path, a.maybe(2, "batch"))
	for range 1 + a.IntN(4) {
		a.say(pick(a, user, user, pick(a, a.users...))+":", a.deed())
	}
	if len(a.disruptions) > 0 && a.oneIn(3) {
		a.disruption()
	}
	if a.oneIn(40) && a.allows("absence") { // the lock expires, and another takes it
		a.say(user+":", "cut 45s")
		a.say("sleep 40s")
		a.say(pick(a, a.nodes...), "locked:", "save", path, a.word())
		a.say("sleep 1s")
	}
	a.say(user+":", "unlock", path)
}

// disruption has something go wrong at a node, at once or at a trap.
func (a *author) disruption() {
	node, verb, length := pick(a, a.nodes...), pick(a, a.disruptions...), a.upTo(pick(a, a.pace, 10*a.pace, 2*time.Second))
	if a.oneIn(40) && a.allows("absence") && verb != "stall" {
		length = pick(a, "40s", "100s") // longer than a lock session, and than the place of a voter is kept
		if !a.locks && (verb == "stop" || verb == "cut") {
			length = pick(a, "100s", "30m")
		}
	}
	var peers []string
	if (verb == "cut" || verb == "stall") && a.oneIn(2) {
		peers = slices.DeleteFunc(a.some(a.nodes, 2), func(peer string) bool { return peer == node })
	}
	switch {
	case verb == "copy" && len(a.nodes) < 5:
		a.node("copy=" + node)
	case verb == "copy":
	case verb == "restore" && len(a.nodes) > 2 && a.oneIn(3):
		a.meetOutdated(node)
	case verb == "restore" && a.oneIn(2):
		a.repeatedFailure(node)
	case verb == "power" && a.oneIn(2):
		a.blackout(node)
	case a.oneIn(2):
		a.say(node, a.point(labels...)+":", verb, length, strings.Join(slices.Compact(peers), " "))
	default:
		a.say(node+":", verb, length, strings.Join(slices.Compact(peers), " "))
	}
}
