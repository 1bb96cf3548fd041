//go:build unix

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/folder/ignore"
)

// A folderPair is the folder d on two machines. The first reaches the second through a stand-in for ssh.
type folderPair struct {
	t             *testing.T
	random        *rand.Rand
	root          string
	sides         [2]*pairSide
	met           bool            // there has been a pass
	restored      bool            // a backup was restored
	restoredState bool            // it had the node's state
	policy        string          // for conflicts
	written       int             // makes each content and each mtime unique
	passedAt      int             // written, at the last pass
	seen          map[string]bool // the paths that a disk has had before a pass or a change
	story         []string        // what was done, for the message of a failure
}

// A pairSide is one machine of a folderPair.
type pairSide struct {
	p          *folderPair
	word       string // "here" or "there"
	home, dir  string
	mode       string
	daemon     bool
	unselected []string
	heldFiles  map[string]bool // while it is receive-only: the paths that differ from what it has received
	received   diskState
}

const remoteFolder = "user@there:d"

// standInSSH runs its last argument in the home of the second machine.
const standInSSH = `#!/bin/sh
for last; do :; done
export HOME="$HOME/../there" XDG_RUNTIME_DIR="$HOME/../there/run"
cd "$HOME" && HOME=$PWD XDG_RUNTIME_DIR=$PWD/run exec sh -c "$last"
`

func newFolderPair(t *testing.T, random *rand.Rand) *folderPair {
	p := &folderPair{t: t, random: random, root: scratch(t), seen: make(map[string]bool)}
	exe, err := os.Executable()
	p.check(err)
	p.check(os.Symlink(exe, p.root+"/resonate"))
	syscall.ForkLock.RLock() // a child that inherits the open script would make it busy
	p.check(os.WriteFile(p.root+"/ssh", []byte(standInSSH), 0o755))
	syscall.ForkLock.RUnlock()
	for i, word := range []string{"here", "there"} {
		home := filepath.Join(p.root, word)
		p.sides[i] = &pairSide{p: p, word: word, home: home, dir: home + "/d"}
		for _, dir := range []string{"d", "run", ".config/resonate"} {
			p.check(os.MkdirAll(filepath.Join(home, dir), 0o700))
		}
	}
	return p
}

func (p *folderPair) check(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatalf("%v\n%s", err, strings.Join(p.story, "\n"))
	}
}

func (p *folderPair) tell(format string, args ...any) {
	p.story = append(p.story, fmt.Sprintf(format, args...))
}

// configure sets the modes and the conflict policy. A burst is more than 7 files.
func (p *folderPair) configure(here, there string) {
	p.tell("modes %s and %s, conflict %s", here, there, p.policy)
	for i, mode := range []string{here, there} {
		s := p.sides[i]
		text := fmt.Sprintf("dir = \"~/d\"\nmode = %q\nconflict = %q\nhold = \"7/10%%\"\n", mode, p.policy)
		p.check(os.WriteFile(s.home+"/.config/resonate/d.toml", []byte(text), 0o600))
		s.mode, s.received = mode, s.disk()
		if !p.met {
			s.received = diskState{}
		}
	}
}

func (s *pairSide) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, s.p.root+"/resonate", args...)
	cmd.Dir = s.home
	cmd.Env = []string{
		"HOME=" + s.home, "XDG_RUNTIME_DIR=" + s.home + "/run", "PATH=" + s.p.root + ":" + os.Getenv("PATH"),
		"GORACE=atexit_sleep_ms=0", "GOMAXPROCS=" + os.Getenv("GOMAXPROCS"),
	}
	return cmd
}

// run runs the program, which must exit with one of the codes, and returns its output.
func (s *pairSide) run(codes []int, args ...string) string {
	s.p.t.Helper()
	ctx, cancel := context.WithTimeout(s.p.t.Context(), 2*time.Minute)
	defer cancel()
	var stderr bytes.Buffer
	cmd := s.command(ctx, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if cmd.ProcessState == nil || !slices.Contains(codes, cmd.ProcessState.ExitCode()) {
		s.p.check(fmt.Errorf("%s: %q: %v\n%s%s", s.word, args, err, out, &stderr))
	}
	if lines := strings.Split(strings.TrimSpace(stderr.String()), "\n"); err != nil {
		s.p.tell("  %s", lines[len(lines)-1])
	}
	return string(out)
}

// pass syncs the folders, and waits until its nodes have exited.
func (p *folderPair) pass() {
	p.tell("pass")
	before := p.disks()
	p.sides[0].run([]int{0, exitTimeout}, "sync", "d", "-peer", remoteFolder, "-port", "0")
	p.met, p.passedAt = true, p.written
	for i, s := range p.sides {
		s.awaitExit()
		s.noteReceived(before[i])
		s.noteUnselected()
	}
}

// awaitExit waits until no temporary node has the folder.
func (s *pairSide) awaitExit() {
	if s.daemon {
		return
	}
	lock, err := os.Open(filepath.Join(s.dir, folder.StateDir, "lock"))
	s.p.check(err)
	defer lock.Close()
	s.p.check(eventually(time.Minute, func() error { return syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) }))
	s.p.check(syscall.Flock(int(lock.Fd()), syscall.LOCK_UN)) // a child of another test may have the descriptor
}

// noteReceived notes, after a pass, which files of a receive-only folder were its own before it.
func (s *pairSide) noteReceived(before diskState) {
	s.heldFiles = make(map[string]bool)
	if s.mode != "receive" {
		return
	}
	for name, f := range before {
		s.heldFiles[name] = f != s.received[name]
	}
	held := s.held()
	after, disks := s.disk(), s.p.disks()
	maps.DeleteFunc(s.received, func(name string, _ diskFile) bool { return !slices.Contains(held, name) && !mayBeIgnored(name) })
	for name, f := range after {
		isSynced := !mayBeIgnored(name) || f != before[name] || disks[0][name] == disks[1][name]
		if isSynced && !slices.Contains(held, name) {
			s.received[name] = f
		}
	}
}

// noteUnselected adds the names that the unselected directories have by now.
func (s *pairSide) noteUnselected() {
	if len(s.unselected) == 0 {
		return
	}
	var now control.Selection
	s.p.check(json.Unmarshal([]byte(s.run([]int{0}, "select", "-dir", "d", "-json")), &now))
	s.unselected = append(s.unselected, now.Unselected...)
}

// held returns the paths whose changes are held.
func (s *pairSide) held() (paths []string) {
	var list []control.Held
	s.p.check(json.Unmarshal([]byte(s.run([]int{0}, "held", "-dir", "d", "-json")), &list))
	for _, h := range list {
		paths = append(paths, h.Path)
	}
	return paths
}

// startDaemon runs the folder's daemon until the end of the test, and waits for its scan.
func (s *pairSide) startDaemon() {
	s.p.tell("%s: daemon", s.word)
	cmd := s.command(s.p.t.Context(), "-config", "d", "-port", "0")
	s.p.check(cmd.Start())
	s.daemon = true
	s.p.t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test has killed it
	s.p.check(eventually(time.Minute, func() error {
		var status control.Status
		out, _ := s.command(s.p.t.Context(), "status", "-dir", "d", "-json").Output() // out shows a failure
		if err := json.Unmarshal(out, &status); err != nil || status.State == "scanning" {
			return errors.Join(err, errors.New("the daemon has not scanned its folder"))
		}
		return nil
	}))
}

// backUp copies the folder, the node's state, or both. It returns the function that puts the copy in their place.
func (s *pairSide) backUp() (restore func()) {
	parts := [][]string{{"d"}, {"d"}, {".local"}, {"d", ".local"}}[s.p.random.IntN(4)]
	script := func(format string) {
		for _, part := range parts {
			cmd := exec.Command("sh", "-c", strings.ReplaceAll(format, "PART", part))
			cmd.Dir = s.home
			s.p.check(cmd.Run())
		}
	}
	s.p.tell("%s: back up %s", s.word, parts)
	script("cp -a PART PART.saved")
	return func() {
		s.p.tell("%s: restore %s", s.word, parts)
		s.p.restored, s.p.restoredState = true, slices.Contains(parts, ".local")
		s.p.noteSeen()
		script("cp -a PART.saved PART.new && rm -r PART && mv PART.new PART")
	}
}

// A diskFile is what a dry run compares of a path. It is zero if the path does not exist.
type diskFile struct {
	kind, content string
	mode          fs.FileMode
}

func (f diskFile) isFile() bool { return f.kind == "file" || f.kind == "link" }

type diskState map[string]diskFile

func (p *folderPair) disks() [2]diskState { return [2]diskState{p.sides[0].disk(), p.sides[1].disk()} }

// noteSeen remembers the paths on both disks, so that an old conflict copy is not taken for a new one.
func (p *folderPair) noteSeen() {
	for _, disk := range p.disks() {
		for name := range disk {
			p.seen[name] = true
		}
	}
}

func (s *pairSide) disk() diskState {
	state := make(diskState)
	s.p.check(fs.WalkDir(os.DirFS(s.dir), ".", func(name string, d fs.DirEntry, err error) error {
		if name == folder.StateDir {
			return fs.SkipDir
		}
		if err != nil || name == "." {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		f := diskFile{kind: "directory", mode: info.Mode().Perm()}
		if info.Mode().IsRegular() {
			var content []byte
			content, err = os.ReadFile(filepath.Join(s.dir, name))
			f.kind, f.content = "file", string(content)
		} else if !d.IsDir() {
			f.kind = "link"
			f.content, err = os.Readlink(filepath.Join(s.dir, name))
		}
		state[name] = f
		return err
	}))
	return state
}

// fingerprint lists all files of the machines without a daemon, with their sizes and times.
func (p *folderPair) fingerprint() string {
	var b strings.Builder
	for _, s := range p.sides {
		if s.daemon {
			continue
		}
		p.check(filepath.Walk(s.home, func(name string, info fs.FileInfo, err error) error {
			if err == nil {
				fmt.Fprintln(&b, name, info.Mode(), info.Size(), info.ModTime())
			}
			return err
		}))
	}
	return b.String()
}

// pairNames are the paths at which the users work. They are few, so that both often change the same.
var pairNames = []string{"a.txt", "b.txt", "c", "x.log", "p", "p/a.txt", "p/b.txt", "p/y.log", "p/q", "p/q/a.txt", "r", "r/a.txt", "build/out"}

// burstFiles is the number of files in the directory "many". To delete or rewrite them is a burst.
const burstFiles = 12

// fill makes the files that the folders have before they meet.
func (p *folderPair) fill() {
	for i := range burstFiles {
		p.sides[0].write(fmt.Sprint("many/", i), p.newText())
	}
	for _, name := range pairNames {
		text := p.newText()
		for _, s := range p.sides {
			if p.random.IntN(2) == 0 && (path.Ext(name) != "" || name == "c" || name == "build/out") {
				s.write(name, text)
				p.tell("%s: write %s", s.word, name)
			}
		}
	}
}

// newText returns a text of nine lines that no file has had.
func (p *folderPair) newText() string {
	var b strings.Builder
	p.written++
	for i := range 9 {
		fmt.Fprintf(&b, "line %d of text %d\n", i, p.written)
	}
	return b.String()
}

// change makes random changes in both folders. bursts says whether they may be many.
func (p *folderPair) change(bursts bool) {
	p.noteSeen()
	shared := pairNames[p.random.IntN(2)]
	for _, s := range p.sides {
		if p.random.IntN(2) == 0 {
			s.edit(shared)
		}
		for range p.random.IntN(5) {
			s.changeOne()
		}
		for range p.random.IntN(3) {
			s.renameOne()
		}
		if _, err := os.Stat(s.dir + "/many/0"); err == nil && bursts && p.random.IntN(8) == 0 {
			s.burst()
		}
	}
}

// writeIntoDeleted deletes a directory on one side, and writes a file into it on the other. Whether the directory stays
// depends on that file.
func (p *folderPair) writeIntoDeleted() {
	i, dir := p.random.IntN(2), []string{"r", "p/q"}[p.random.IntN(2)]
	name := dir + "/" + []string{".DS_Store", ".DS_Store", "new.txt", "z.log"}[p.random.IntN(4)]
	if p.sides[i].disk()[dir].kind == "directory" {
		p.tell("%s: remove %s; %s: write %s", p.sides[i].word, dir, p.sides[1-i].word, name)
		p.sides[i].vacate(dir)
		p.sides[1-i].write(name, p.newText())
	}
}

func (s *pairSide) changeOne() {
	p, random, disk := s.p, s.p.random, s.disk()
	name, other := pairNames[random.IntN(len(pairNames))], pairNames[random.IntN(len(pairNames))]
	at, have := filepath.Join(s.dir, name), disk[name]
	tell := func(what string) { p.tell("%s: %s %s", s.word, what, name) }
	switch n := random.IntN(20); {
	case n < 4:
		s.edit(name)
	case n < 8:
		tell("write")
		s.write(name, p.newText())
	case n < 11 && have.kind != "":
		tell("remove")
		p.check(os.RemoveAll(at))
	case n < 13 && have.kind != "" && !folder.Below(name)(other) && !folder.Below(other)(name):
		p.tell("%s: rename %s to %s", s.word, name, other)
		p.check(os.Rename(at, s.vacate(other)))
	case n < 15 && (have.kind == "file" || have.kind == "directory"):
		tell("chmod")
		p.check(os.Chmod(at, have.mode^0o040))
	case n < 17 && have.kind != "directory":
		tell("mkdir")
		p.check(os.Mkdir(s.vacate(name), 0o755))
	case n < 19:
		tell("link")
		p.written++
		p.check(os.Symlink(fmt.Sprint("target-", p.written), s.vacate(name)))
	default:
		rules := []string{"*.log\n", "build/\n", "*.log\nbuild/\n", "# none\n"}[random.IntN(4)]
		p.tell("%s: ignore %q", s.word, rules)
		s.write(ignore.Name, rules)
	}
}

// renameOne gives a path a name that none has had, perhaps in a new directory.
func (s *pairSide) renameOne() {
	p := s.p
	name := []string{"a.txt", "b.txt", "p", "p", "p/q", "p/a.txt", "r"}[p.random.IntN(7)]
	p.written++
	to := fmt.Sprintf([]string{"new%d", "new%d", "new%d/in"}[p.random.IntN(3)], p.written) + path.Ext(name)
	if s.disk()[name].kind != "" {
		p.tell("%s: rename %s to %s", s.word, name, to)
		p.check(os.Rename(filepath.Join(s.dir, name), s.vacate(to)))
	}
}

// edit replaces one of three lines of a text. Edits of different lines can be merged.
func (s *pairSide) edit(name string) {
	lines := strings.SplitAfter(s.disk()[name].content, "\n")
	if len(lines) < 9 {
		return
	}
	at := 4 * s.p.random.IntN(3)
	s.p.written++
	s.p.tell("%s: edit line %d of %s", s.word, at, name)
	lines[at] = fmt.Sprintf("edit %d\n", s.p.written)
	s.write(name, strings.Join(lines, ""))
}

// burst deletes, rewrites or moves the files in "many".
func (s *pairSide) burst() {
	switch many := s.dir + "/many"; s.p.random.IntN(3) {
	case 0:
		s.p.tell("%s: remove many", s.word)
		s.p.check(os.RemoveAll(many))
	case 1:
		s.p.tell("%s: rewrite many", s.word)
		for i := range burstFiles {
			s.write(fmt.Sprint("many/", i), s.p.newText())
		}
	default:
		s.p.tell("%s: rename many", s.word)
		s.p.check(os.Rename(many, s.vacate("moved")))
	}
}

// write writes a file, in place if there is one. Its mtime is later than all before.
func (s *pairSide) write(name, content string) {
	at := filepath.Join(s.dir, name)
	if s.disk()[name].kind != "file" {
		s.vacate(name)
	}
	s.p.check(os.WriteFile(at, []byte(content), 0o644))
	s.p.check(os.Chtimes(at, time.Time{}, time.Now())) // finer than the clock of the file system
}

// vacate removes what is at a path, makes the directories above it, and returns its full path.
func (s *pairSide) vacate(name string) string {
	at, disk := filepath.Join(s.dir, name), s.disk()
	for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
		if disk[dir].isFile() {
			s.p.check(os.Remove(filepath.Join(s.dir, dir)))
		}
	}
	s.p.check(os.MkdirAll(filepath.Dir(at), 0o755))
	s.p.check(os.RemoveAll(at))
	return at
}
