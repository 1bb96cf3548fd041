package sim

import (
	"math/rand/v2"
	"path"
	"strings"
	"testing"
)

// TestRandomPrivate is TestRandomClusters for a user with ignored files, whose peers change what is ignored.
func TestRandomPrivate(t *testing.T) { searchSeeds(t, drawPrivate, runsOr(5)) }

var (
	privateDirs  = []string{".", "p", "p", "p", "p/s", "q", "r"}
	privateNames = []string{".env", ".env", "a.key", "my-doc", "key", "build/o", "db", "db-wal"}
	ignoreLines  = []string{".env", "*.key", "build/", "/key", "/p/key", "/p/s/.env", "s/", "db"}
	includeLines = []string{"!.env", "!*.key", "!my-*", "!/p/.env", "!/my-doc", "!build/", "!*-wal", "!*"}
	privatePlots = []string{"rules", "rules", "rules", "remove", "move", "move", "checkout", "file", "odd", "link", "hide", "apart", "apart"}
)

const includeGit = `#include\s.gitignore`

// A privateAuthor draws a script for a private cluster. A's user only writes ignored files.
type privateAuthor struct{ *author }

func drawPrivate(seed uint64, without []string) script {
	a := privateAuthor{&author{Rand: rand.New(rand.NewPCG(seed, 9)), without: without}}
	a.say("cluster private", a.maybe(8, "store cables", "store"), a.maybe(4, "locks"), a.maybe(6, "chain"), a.maybe(3, "lag=10ms", "lag=50ms"),
		a.maybe(3, "events=20ms"))
	for _, name := range []string{"A", "B", "C"}[:pick(a.author, 2, 2, 3)] {
		a.nodes = append(a.nodes, name)
		a.say("node", name, a.maybe(4, "reuses"), a.maybe(6, "slow=5ms"), a.maybe(10, "fat"))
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
			a.step()
			if a.oneIn(2) {
				a.say("sleep", pick(a.author, "1ms", "30ms", "1s", "3s", "12s"))
			}
		}
		a.say("agree")
	}
	return script{seed, a.lines}
}

func (a privateAuthor) dir() string { return pick(a.author, privateDirs...) }

func (a privateAuthor) hide() {
	a.say("A: hide", path.Join(a.dir(), pick(a.author, privateNames...)), a.maybe(8, "stopped"))
}

// rules returns the content of a rule file with some of the lines.
func (a privateAuthor) rules(lines []string) string {
	var chosen []string
	for _, line := range lines {
		if a.oneIn(2) {
			chosen = append(chosen, line)
		}
	}
	return strings.Join(chosen, "|")
}

func (a privateAuthor) step() {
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
	case plot == "link" && len(a.nodes) > 2: // see testdata/failing/move-beside-an-unusable-rule-file.txt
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
