//go:build unix

package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"resonate/internal/engine/inspect/dryrun"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
	"resonate/pkg/appfiles/gitrepo"
)

var dryRunSeeds = flag.Int("dry-run-seeds", 0, "TestDryRunListsThePass runs with this `number` of seeds")

// TestDryRunListsThePass makes random pairs of folders, and compares the list of a dry run with what the pass then does
// to both disks. Nine seeds in a row have all combinations of modes.
func TestDryRunListsThePass(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	dryRunsFrom(t, level.Seed(t), max(*dryRunSeeds, 3))
	for _, seed := range []uint64{
		80001,  // a file that was edited and renamed meets an edit
		70013,  // a link replaces a directory with a receive-only folder's work
		110170, // a node with a restored state renames files whose versions it has lost
		200133, // a .DS_Store file is written into a directory that the peer has deleted
		500031, // a directory with an unselected one in it is renamed
		500083, // a held deletion meets a directory that was deleted and is made again
		500423, // a file arrives below a held directory that has replaced a file
		500499, // a file replaces a directory in which something is set aside
		500679, // a file is renamed over one whose change is held
		500859, // a folder is restored after a pass; on a busy machine, its node has not saved that pass
		500903, // a held directory has the name of a file that a restored peer deletes late
	} {
		dryRunsFrom(t, seed, 1)
	}
}

func TestDryRunListsMorePasses(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	dryRunsFrom(t, level.Seed(t)+1000, 9)
	dryRunsFrom(t, 500919, 1) // A file replaces a directory whose synced content is on neither disk. It takes a minute.
}

func TestDryRunListsNewPasses(t *testing.T) {
	level.Soak(t)
	dryRunsFrom(t, level.Seed(t), 270)
}

func TestDryRunListsRenames(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	for _, daemon := range []bool{false, true} {
		p := newFolderPair(t, nil)
		p.policy = "merge"
		p.configure("both", "both")
		here, there := p.sides[0], p.sides[1]
		for _, name := range []string{"thesis/edited", "thesis/deleted", "thesis/kept", "letter"} {
			here.write(name, p.newText())
		}
		p.pass()
		p.check(os.Rename(there.dir+"/thesis", there.vacate("done/final")))
		p.check(os.Rename(here.dir+"/letter", here.dir+"/sent"))
		here.write("thesis/edited", p.newText())
		here.vacate("thesis/deleted")
		if daemon {
			there.startDaemon()
		}
		const want = `rename here   thesis/ -> done/final/
rename there  letter -> sent
receive       done/
delete there  done/final/deleted
send          done/final/edited
dry run with `
		if got := here.run([]int{0}, "sync", "d", "-peer", remoteFolder, "-dry-run"); !strings.HasPrefix(got, want) {
			t.Errorf("with a daemon: %v; got:\n%swant:\n%s", daemon, got, want)
		}
		p.compareDryRun()
	}
}

func dryRunsFrom(t *testing.T, first uint64, n int) {
	for i := range uint64(n) {
		t.Run(fmt.Sprint(first+i), func(t *testing.T) {
			t.Parallel()
			dryRunsOf(t, first+i)
		})
	}
}

// dryRunsOf gives two folders a shared past, unless they meet for the first time. Then it changes both and compares a
// dry run with its pass, twice: the second time with what the first has left held or different.
func dryRunsOf(t *testing.T, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 52))
	p := newFolderPair(t, random)
	p.policy = []string{"merge", "merge", "merge", "copy", "latest"}[random.IntN(5)]
	p.configure("both", "both")
	if seed%4 == 3 {
		s := p.sides[random.IntN(2)]
		s.unselected = []string{[]string{"p", "p/q", "r"}[random.IntN(3)]}
		p.tell("%s: unselect %s", s.word, s.unselected)
		s.run([]int{0}, "select", "remove", "-dir", "d", s.unselected[0])
		p.pass()
	}
	var restore func()
	if p.fill(); random.IntN(9) > 0 || p.met {
		p.pass()
		if random.IntN(3) == 0 {
			restore = p.sides[random.IntN(2)].backUp()
			p.change(false)
			p.pass()
		}
	}
	modes := []string{"both", "send", "receive"}
	p.configure(modes[seed%3], modes[seed/3%3])
	if restore != nil {
		restore()
	}
	for round := range 2 {
		if seed%9 == 0 { // both sides send and receive
			p.writeIntoDeleted()
		}
		p.change(true)
		if round == 1 && p.met && random.IntN(2) == 0 {
			p.sides[1].startDaemon()
		}
		if !p.compareDryRun() {
			return
		}
	}
}

// compareDryRun makes a dry run and a pass, and reports whether they agree.
func (p *folderPair) compareDryRun() bool {
	before, untouched := p.disks(), p.fingerprint()
	p.noteSeen()
	var report dryRunReport
	out := p.sides[0].run([]int{0}, "sync", "d", "-peer", remoteFolder, "-dry-run", "-json")
	if err := json.Unmarshal([]byte(out), &report); err != nil || len(report.Peers) != 1 {
		p.t.Fatalf("the dry run printed %s: %v", out, err)
	}
	if now := p.fingerprint(); now != untouched {
		p.t.Errorf("the dry run has changed files. Before:\n%s\nafter:\n%s", untouched, now)
	}
	work := p.newWork(before)
	var files [2]map[string]fs.FileInfo
	for i, s := range p.sides {
		files[i] = s.files()
		s.renameAsListed(report.Peers[0], before[i], files[i])
	}
	p.pass()
	p.checkKept(work)
	listed, done := listedLines(report.Peers[0]), p.doneLines(before, p.disks())
	for i, s := range p.sides {
		s.addWrongRenames(done, before[i], files[i])
	}
	all, unknown := len(listed), dropUnknown(listed, done)
	p.t.Logf("%d of %d lines are unknown", unknown, all)
	p.allowRaces(listed, done)
	if onlyListed, onlyDone := listed.without(done), done.without(listed); len(onlyListed)+len(onlyDone) > 0 {
		p.t.Errorf("the dry run and the pass differ\nonly listed: %q\nonly done:   %q\n%s\n%s",
			onlyListed, onlyDone, strings.Join(p.story, "\n"), strings.Join(listed.without(nil), "; "))
	}
	return !p.t.Failed()
}

// uniqueLine matches the lines and link targets that only one change has written, with the number of that change.
var uniqueLine = regexp.MustCompile(`(?m)^(?:edit |line 1 of text |target-)(\d+)$`)

// newWork returns the lines on the disks that were written since the last pass, each with its path.
func (p *folderPair) newWork(disks [2]diskState) map[string]string {
	work := make(map[string]string)
	for _, disk := range disks {
		for name, f := range disk {
			for _, match := range uniqueLine.FindAllStringSubmatch(f.content, -1) {
				if n, _ := strconv.Atoi(match[1]); n > p.passedAt && !reconcile.IsDesktopFile(name) {
					work[match[0]] = name
				}
			}
		}
	}
	return work
}

// checkKept checks that the last pass has left all that work on a disk, whatever the dry run has said.
func (p *folderPair) checkKept(work map[string]string) {
	for _, disk := range p.disks() {
		for _, f := range disk {
			for line := range strings.SplitSeq(f.content, "\n") {
				delete(work, line)
			}
		}
	}
	if len(work) > 0 && p.policy != "latest" {
		safety.Errorf(p.t, "the pass has lost %q\n%s", work, strings.Join(p.story, "\n"))
	}
}

// files returns the regular files of a folder.
func (s *pairSide) files() map[string]fs.FileInfo {
	files := make(map[string]fs.FileInfo)
	for name, f := range s.disk() {
		if f.kind == "file" {
			info, err := os.Lstat(path.Join(s.dir, name))
			s.p.check(err)
			files[name] = info
		}
	}
	return files
}

// renameAsListed makes the renames of a dry run in the descriptions of a disk.
func (s *pairSide) renameAsListed(peer dryRunPeer, disk diskState, files map[string]fs.FileInfo) {
	for _, c := range peer.Changes {
		if string(c.Action) != "rename "+s.word {
			continue
		}
		s.p.tell("listed: %s %s to %s", c.Action, c.Path, c.To)
		for _, name := range slices.Collect(maps.Keys(disk)) {
			if folder.Below(c.Path)(name) {
				to := c.To + name[len(c.Path):]
				disk[to], files[to], s.p.seen[to] = disk[name], files[name], true
				delete(disk, name)
				delete(files, name)
			}
		}
	}
}

// addWrongRenames adds a line for each unchanged file that is not where the listed renames have put it.
func (s *pairSide) addWrongRenames(done lineSet, before diskState, files map[string]fs.FileInfo) {
	after, filesAfter := s.disk(), s.files()
	for name, now := range filesAfter {
		_, isCopy := reconcile.ParseCopy(name)
		for listedName, was := range files {
			switch same := os.SameFile(was, now); {
			case isCopy, s.p.copiedDir(name) != "":
			case before[listedName] != after[name], !was.ModTime().Equal(now.ModTime()):
			case same && !os.SameFile(files[name], now) && !os.SameFile(was, filesAfter[listedName]): // else a hard link
				done[listLine{"renamed", s.word, name}] = false
			case !same && listedName == name:
				done[listLine{"copied", s.word, name}] = false
			}
		}
	}
}

// A listLine is a line of a dry run, without its reason.
type listLine struct {
	action     dryrun.Action
	side, path string
}

// A lineSet has lines, each with whether its path is a directory.
type lineSet map[listLine]bool

// without returns the lines that other lacks. A directory is left out if a path below it has a line in either set.
func (s lineSet) without(other lineSet) (texts []string) {
	for l, isDir := range s {
		implied := func(k listLine) bool { return strings.HasPrefix(k.path, l.path+"/") }
		_, both := other[l]
		if !both && !(isDir && (slices.ContainsFunc(slices.Collect(maps.Keys(s)), implied) || slices.ContainsFunc(slices.Collect(maps.Keys(other)), implied))) {
			texts = append(texts, strings.Join(strings.Fields(fmt.Sprint(l.path, ": ", l.action, " ", l.side)), " "))
		}
	}
	slices.Sort(texts)
	return texts
}

func listedLines(peer dryRunPeer) lineSet {
	lines := make(lineSet)
	for _, c := range peer.Changes {
		if c.Action == dryrun.Differs {
			c.Side = ""
		}
		if c.To == "" {
			lines[listLine{c.Action, c.Side, c.Path}] = c.Directory
		}
	}
	return lines
}

// doneLines describes a pass as a dry run would, from the disks before and after it and from what is held now.
func (p *folderPair) doneLines(before, after [2]diskState) lineSet {
	lines, paths := make(lineSet), make(map[string]bool)
	for i, side := range p.sides {
		unsentCopies := make(map[string]bool) // the dry run lists these as overwritten
		for _, held := range side.held() {
			if _, isCopy := reconcile.ParseCopy(held); isCopy && !p.seen[held] || p.copiedDir(held) != "" {
				unsentCopies[held] = true
				continue
			}
			lines[listLine{dryrun.Held, side.word, held}] = after[i][held].kind != "file" && after[i][held].kind != "link"
		}
		for name := range after[i] {
			switch c, isCopy := reconcile.ParseCopy(name); {
			case p.copiedDir(name) != "":
				lines[listLine{dryrun.Conflict, "", p.copiedDir(name)}] = false
			case unsentCopies[name]:
			case isCopy && !p.seen[name]:
				lines[listLine{dryrun.Conflict, "", c.Path}] = false
			default:
				paths[name] = true
			}
		}
		for name := range before[i] {
			paths[name] = true
		}
	}
	for name := range paths {
		p.describe(lines, name, [2]diskFile{before[0][name], before[1][name]}, [2]diskFile{after[0][name], after[1][name]})
	}
	return lines
}

// copiedDir returns the directory of which the last pass has made a conflict copy above name, or "".
func (p *folderPair) copiedDir(name string) string {
	for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
		if c, isCopy := reconcile.ParseCopy(dir); isCopy && !p.seen[dir] {
			return c.Path
		}
	}
	return ""
}

// describe adds the lines for one path.
func (p *folderPair) describe(lines lineSet, name string, before, after [2]diskFile) {
	isDir := !slices.ContainsFunc(append(before[:], after[:]...), diskFile.isFile)
	_, conflict := lines[listLine{dryrun.Conflict, "", name}]
	isNew := func(f diskFile) bool {
		return f.kind == "file" && f.content != before[0].content && f.content != before[1].content
	}
	merged := before[0].kind == "file" && before[1].kind == "file" && slices.ContainsFunc(after[:], isNew)
	if merged && !conflict {
		lines[listLine{dryrun.Merge, "", name}] = false
	}
	for i := range before {
		switch {
		case conflict || merged || before[i] == after[i]:
		case after[i].kind == "" || before[i].isFile() && !after[i].isFile():
			lines[listLine{[]dryrun.Action{dryrun.DeleteHere, dryrun.DeleteThere}[i], "", name}] = isDir
		default:
			lines[listLine{[]dryrun.Action{dryrun.Receive, dryrun.Send}[i], "", name}] = isDir
		}
		if side := p.sides[i]; side.heldFiles[name] && before[i].content != after[i].content && before[i].isFile() {
			lines[listLine{dryrun.Overwrite, side.word, name}] = false
		}
	}
	explained := slices.ContainsFunc(slices.Collect(maps.Keys(lines)), func(l listLine) bool { return l.path == name })
	mayBeRefreshed := gitrepo.RoleOf(name) == gitrepo.Index // the tests of git compare what it stages
	if after[0] != after[1] && !explained && !mayBeIgnored(name) && !mayBeRefreshed {
		lines[listLine{dryrun.Differs, "", name}] = isDir
	}
}

func mayBeIgnored(name string) bool {
	return slices.ContainsFunc(strings.Split(name, "/"), func(part string) bool { return path.Ext(part) == ".log" || part == "build" })
}

// dropUnknown removes the lines of the paths that a dry run has called unknown, and of the directories above them.
// Below such a path, it keeps only what the dry run has named. It returns the number of those paths.
func dropUnknown(listed, done lineSet) int {
	var unknown []string
	named := make(map[string]bool)
	for l := range listed {
		if named[l.path] = true; l.action == dryrun.Unknown {
			unknown = append(unknown, l.path)
		}
	}
	for _, lines := range []lineSet{listed, done} {
		maps.DeleteFunc(lines, func(l listLine, _ bool) bool {
			return slices.ContainsFunc(unknown, folder.Below(l.path)) || !named[l.path] && folder.Below(unknown...)(l.path)
		})
	}
	return len(unknown)
}

// allowRaces removes the lines that depend on the timing of a pass, or that the test cannot know.
func (p *folderPair) allowRaces(listed, done lineSet) {
	for l := range listed { // such a line stands for its directories, even if it is removed below
		maps.DeleteFunc(done, func(k listLine, isDir bool) bool {
			_, both := listed[k]
			return isDir && !both && k.action == dryrun.Differs && l.action == k.action && folder.Below(k.path)(l.path)
		})
	}
	var open []string
	for l := range listed {
		if l.action == dryrun.Blocked || l.action == dryrun.Differs && mayBeIgnored(l.path) { // the disks only differ
			delete(listed, l)
			maps.DeleteFunc(done, func(k listLine, isDir bool) bool {
				return k.action == dryrun.Differs && (k.path == l.path || isDir && folder.Below(k.path)(l.path))
			})
		}
	}
	for l := range done { // a restored lock table grants no locks for a while, so neither merges nor the latest wins
		if l.action == dryrun.Conflict && p.restoredState && p.policy != "copy" {
			open = append(open, l.path)
		}
	}
	for _, s := range p.sides {
		// Changes that are found before a burst is recognised are sent.
		var common bool
		var others []string
		for _, l := range slices.Concat(slices.Collect(maps.Keys(listed)), slices.Collect(maps.Keys(done))) {
			_, isListed := listed[l]
			_, isDone := done[l]
			switch {
			case l.action != dryrun.Held || l.side != s.word || s.mode == "receive":
			case isListed && isDone:
				common = common || strings.HasPrefix(l.path, "many/")
			default:
				others = append(others, l.path)
			}
		}
		if common {
			open = append(open, others...)
		}
	}
	for _, lines := range []lineSet{listed, done} {
		maps.DeleteFunc(lines, func(l listLine, _ bool) bool {
			related := folder.Below(open...)(l.path) || slices.ContainsFunc(open, folder.Below(l.path))
			afterRestore := p.restored && (l.action == dryrun.Overwrite || l.action == "renamed")
			unselected := folder.Below(slices.Concat(p.sides[0].unselected, p.sides[1].unselected)...)(l.path)
			return related || l.action == dryrun.Differs && (mayBeIgnored(l.path) || unselected) || afterRestore
		})
	}
}
