package sim

import (
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"
)

// TestRandomPrivate is TestRandomClusters for a user with ignored files, whose peers change what is ignored.
// Patterns also come after their files, and machines join, are removed, and lift rules for themselves.
func TestRandomPrivate(t *testing.T) { searchSeeds(t, drawPrivate, runsOr(5)) }

var (
	privateDirs  = []string{".", "p", "p", "p", "p/s", "q", "r"}
	privateNames = []string{".env", ".env", "a.key", "my-doc", "key", "build/o", "db", "db-wal"}
	ignoreLines  = []string{".env", "*.key", "build/", "/key", "/p/key", "/p/s/.env", "s/", "db"}
	includeLines = []string{"!.env", "!*.key", "!my-*", "!/p/.env", "!/my-doc", "!build/", "!*-wal", "!*"}
	privatePlots = []string{"rules", "rules", "rules", "remove", "move", "move", "checkout", "file", "odd", "link", "hide", "apart", "apart"}
	latePlots    = []string{"late", "late", "late", "close", "close", "invite", "guest", "guest", "rival", "rename", "expel"}
)

const includeGit = `#include\s.gitignore`

// A privateAuthor draws a script for a private cluster. A's user only writes ignored files.
type privateAuthor struct {
	*author
	store, fat bool     // the cluster has a store; A's disk has no stable IDs
	late       bool     // the script has latePlots
	machines   int      // that it has added, with guests
	edited     []string // the synced files that A has edited, and then ignored
}

func drawPrivate(seed uint64, without []string) script {
	a := &privateAuthor{author: &author{Rand: rand.New(rand.NewPCG(seed, 9)), without: without}}
	store := a.maybe(8, "store cables", "store")
	a.store, a.late = store != "", !a.oneIn(3)
	a.say("cluster private", store, a.maybe(4, "locks"), a.maybe(6, "chain"), a.maybe(3, "lag=10ms", "lag=50ms"), a.maybe(3, "events=20ms"))
	nodes := pick(a.author, 2, 2, 3)
	if a.late && a.oneIn(3) {
		nodes = 1
	}
	for range nodes {
		a.addNode()
	}
	if a.oneIn(2) {
		a.say("A: ignore", pick(a.author, "my-*", "my-* .env", "/p/key db"))
	}
	a.say(pick(a.author, a.nodes...)+": write p/f=f p/s/f=f q/f=f", ".resonateignore="+a.rules(ignoreLines)+only(!a.oneIn(3), "|"+includeGit),
		pick(a.author, "p/.gitignore=", "p/.gitignore=", "p/.resonateignore=")+a.rules(ignoreLines))
	a.say(pick(a.author, "agree", "sleep 5s"))
	for range pick(a.author, 1, 1, 2, 3) {
		for range 2 + a.IntN(5) {
			a.hide()
		}
		for range 1 + a.IntN(6) {
			if len(a.nodes) == 1 || a.late && !a.oneIn(3) {
				a.lateStep()
			} else {
				a.step()
			}
			if a.oneIn(2) {
				a.say("sleep", pick(a.author, "1ms", "30ms", "1s", "3s", "12s"))
			}
		}
		if a.machines == 1 {
			a.addNode()
		}
		a.say("agree")
	}
	return script{seed, a.lines}
}

// name returns that of a further machine.
func (a *privateAuthor) name() string {
	a.machines++
	return string(rune('A' + a.machines - 1))
}

func (a *privateAuthor) addNode() string {
	name, fat := a.name(), a.maybe(10, "fat")
	a.nodes, a.fat = append(a.nodes, name), a.fat || name == "A" && fat != ""
	a.say("node", name, a.maybe(4, "reuses"), a.maybe(6, "slow=5ms"), fat)
	return name
}

func (a *privateAuthor) lateStep() {
	const liftRules = "ignore !salary !*.hid !.env"
	dir := fmt.Sprint(lateDir, len(a.lines))
	switch plot := pick(a.author, latePlots...); {
	case !a.allows(plot):
	case plot == "late":
		what := pick(a.author, "new", "new", "large", "renamed", "deleted", "edit", "edit")
		how := pick(a.author, "own", "own", "shared", "git")
		includesAll := func(line string) bool { return strings.Contains(line+"|", "!*|") }
		if how == "git" && slices.ContainsFunc(a.lines, includesAll) { // that wins over a .gitignore
			how = "shared"
		}
		a.say("A: late", dir, what, how, a.maybe(2, "restarted", "stopped", "paused", "killed"))
		if what == "edit" {
			a.edited = append(a.edited, dir+"/doc.hid")
		}
	case plot == "close":
		a.say("A: close", dir)
	case plot == "invite" && a.machines < 5:
		if name := a.addNode(); !a.store && a.oneIn(2) { // a store has what was once synced
			a.say(name+":", liftRules)
		}
	case plot == "guest" && a.machines < 5:
		name := a.name()
		a.say("guest", name, "nostore", a.maybe(3, "one"))
		a.say("sleep", pick(a.author, "1s", "5s"))
		a.say(name+":", liftRules)
	case plot == "rival" && len(a.edited) > 0 && len(a.nodes) > 1:
		a.say(pick(a.author, a.nodes[1:]...)+":", "write", pick(a.author, a.edited...)+"="+a.word())
	case plot == "rename" && !a.fat:
		a.say("A: rename-hidden", dir, a.maybe(3, "stopped"))
	case plot == "expel" && len(a.nodes) > 1 && !a.store: // a removal stops the uploads
		a.say("agree")
		a.say("A: expel")
		a.nodes = a.nodes[:len(a.nodes)-1]
	}
}

func (a *privateAuthor) dir() string { return pick(a.author, privateDirs...) }

func (a *privateAuthor) hide() {
	a.say("A: hide", path.Join(a.dir(), pick(a.author, privateNames...)), a.maybe(8, "stopped"))
}

// rules returns the content of a rule file with some of the lines.
func (a *privateAuthor) rules(lines []string) string {
	var chosen []string
	for _, line := range lines {
		if a.oneIn(2) {
			chosen = append(chosen, line)
		}
	}
	return strings.Join(chosen, "|")
}

func (a *privateAuthor) step() {
	other, anyone := pick(a.author, a.nodes[1:]...)+":", pick(a.author, a.nodes...)+":"
	ruleFile := path.Join(a.dir(), pick(a.author, ".resonateignore", ".gitignore"))
	ruleFile = pick(a.author, ruleFile, ".resonateignore", "p/.gitignore")
	text := a.rules(ignoreLines) + only(a.oneIn(2), "|"+pick(a.author, includeLines...)) + only(a.oneIn(2), "|"+includeGit)
	name := pick(a.author, privateNames...)
	switch plot := pick(a.author, privatePlots...); {
	case !a.allows(plot):
	case plot == "rules":
		a.say(other, "write", ruleFile+"="+text)
	case plot == "remove":
		a.say(other, "rm", pick(a.author, ruleFile, ruleFile, "p", "p/s", "p/.git"))
	case plot == "move":
		a.say(other, "move", pick(a.author, "p r", "r p", "p/s r", "p q/p", "q p/s/q", "p/s q/s", ruleFile+" old", "old "+ruleFile))
	case plot == "checkout":
		repo := pick(a.author, "p", "p", "p/s", "r")
		a.say(other, "do write", repo+"/"+name+"=template", only(a.oneIn(2), repo+"/.gitignore="+text)+"; track", repo, "f", name)
	case plot == "file":
		a.say(other, "write", path.Join(a.dir(), name)+"="+a.word())
	case plot == "odd":
		a.say(other, pick(a.author, "write p/.git/", "write p/s/.git/", "do rm p; write p=file"))
	case plot == "link":
		a.say(other, "do rm", ruleFile+"; write", ruleFile+"=@f")
		if ruleFile == ".resonateignore" { // it blocks the whole folder
			a.say("sleep 2s")
			a.hide()
			a.say(other, "do rm", ruleFile+"; write", ruleFile+"="+text)
		}
	case plot == "hide":
		a.hide()
	default:
		a.say(anyone, pick(a.author, "cut", "cut", "stop", "kill"), pick(a.author, "1s", "5s", "20s"))
	}
}
