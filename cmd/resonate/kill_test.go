//go:build linux

package main

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// A pair is two nodes, of which one is struck, by death or by an error of its file system.
type pair struct {
	*cluster
	publisher, receiver *daemon
	struck              *daemon
	j                   *judge
}

func newPair(t *testing.T, strikesReceiver bool) *pair {
	c := newCluster(t)
	p := &pair{cluster: c, j: newJudge()}
	p.publisher = c.add("publisher")
	p.receiver = c.add("receiver", p.publisher)
	if p.struck = p.publisher; strikesReceiver {
		p.struck = p.receiver
	}
	p.revive = p.reviveStruck
	return p
}

// play has both nodes go through all that can be published and applied; the struck one is started with env, and without
// it again if it dies.
func (p *pair) play(env ...string) {
	p.t.Helper()
	p.before()
	p.startBoth(env...)
	p.mustAgree()
	p.meanwhile()
	p.mustAgree()
	p.mustNotEcho()
	p.mustAgree() // still, whenever it died
	if lost := p.j.lost(p.t, p.dirs()); len(lost) > 0 {
		safety.Errorf(p.t, "lost %d of %d contents:\n%s", len(lost), len(p.j.written), strings.Join(lost, "\n"))
	}
}

// startBoth starts the daemons, the struck one with env.
func (p *pair) startBoth(env ...string) {
	for _, d := range []*daemon{p.publisher, p.receiver} {
		if d != p.struck {
			d.start()
			continue
		}
		if d.launch(env...); !d.answers() {
			d.kill() // its remains
			d.start()
		}
	}
}

// reviveStruck starts the struck daemon if it has died.
func (p *pair) reviveStruck() {
	select {
	case <-p.struck.ended:
		p.struck.kill() // its remains
		p.struck.start()
	default:
	}
}

// before is what users did before the daemons ran.
func (p *pair) before() {
	a, b := p.publisher, p.receiver
	for _, name := range []string{"over", "saved", "gone", "mode", "kind", "moved", "both", "olddir/x", "olddir/sub/y", "dirtofile/z"} {
		p.write(a, name, 200)
	}
	p.write(a, "long", 300_000)
	p.symlink(a, "link", "target")
	p.must(os.MkdirAll(a.dir+"/empty/in", 0o755))
	p.write(b, "both", 150)
	p.write(b, "only", 150)
}

// meanwhile makes the sender's changes while the daemons run.
func (p *pair) meanwhile() {
	a := p.publisher
	p.write(a, "new", 100)
	p.write(a, "newdir/sub/file", 100)
	p.write(a, "over", 300)
	p.save(a, "saved", 250)
	p.save(a, "long", 310_000)
	p.remove(a, "gone")
	p.must(os.Rename(a.dir+"/moved", a.dir+"/newdir/moved"))
	p.remove(a, "olddir/x")
	p.remove(a, "olddir/sub/y")
	p.must(os.RemoveAll(a.dir + "/olddir"))
	p.must(os.RemoveAll(a.dir + "/empty"))
	p.must(os.Chmod(a.dir+"/mode", 0o600))
	p.must(os.Chmod(a.dir+"/newdir", 0o700))
	p.symlink(a, "newlink", "elsewhere")
	p.remove(a, "link")
	p.symlink(a, "link", "other")
	p.remove(a, "kind")
	p.write(a, "kind/inside", 100)
	p.remove(a, "dirtofile/z")
	p.must(os.Remove(a.dir + "/dirtofile"))
	p.write(a, "dirtofile", 100)
}

func (p *pair) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

// write writes a file as a user of d, in place.
func (p *pair) write(d *daemon, name string, size int) {
	p.t.Helper()
	p.must(os.MkdirAll(filepath.Dir(filepath.Join(d.dir, name)), 0o755))
	old, err := os.ReadFile(filepath.Join(d.dir, name))
	if err == nil {
		p.j.replaced(d.name, contentOf(old))
	}
	p.put(d, name, name, size)
}

// save writes a file as an editor does.
func (p *pair) save(d *daemon, name string, size int) {
	p.t.Helper()
	p.put(d, name+".saving", name, size)
	path := filepath.Join(d.dir, name)
	w, err := see(path)
	p.must(err)
	p.must(os.Rename(path+".saving", path))
	if w.gone() {
		p.j.replaced(d.name, w.content)
	}
}

func (p *pair) put(d *daemon, at, name string, size int) {
	p.t.Helper()
	data := bytes.Repeat(fmt.Appendf(nil, "%s of %s, version %d\n", name, d.name, size), size/20)
	p.must(os.WriteFile(filepath.Join(d.dir, at), data, 0o644))
	p.j.wrote(d.name, contentOf(data), fmt.Sprintf("wrote %s of %d bytes", at, len(data)))
}

func (p *pair) remove(d *daemon, name string) {
	p.t.Helper()
	path := filepath.Join(d.dir, name)
	w, err := see(path)
	p.must(err)
	p.must(unix.Unlink(path))
	if w.gone() {
		p.j.replaced(d.name, w.content)
	}
}

func (p *pair) symlink(d *daemon, name, target string) {
	p.t.Helper()
	p.must(os.Symlink(target, filepath.Join(d.dir, name)))
	p.j.wrote(d.name, contentOfLink(target), "linked "+name)
}

// mustNotEcho fails the test if the receiver ever published what its user did not do.
func (p *pair) mustNotEcho() {
	p.t.Helper()
	log, err := os.ReadFile(p.receiver.log)
	p.must(err)
	for line := range strings.Lines(string(log)) {
		if !strings.Contains(line, "msg=published") {
			continue
		}
		path := strings.Fields(line[strings.Index(line, "path=")+len("path="):])[0]
		if !slices.Contains([]string{"both", "only"}, path) {
			p.t.Errorf("the receiver published what it had received: %s", line)
		}
	}
	p.mustStandStill(300 * time.Millisecond)
}

// labelsReached returns the labels that a node reaches in the scenario.
func labelsReached(t *testing.T, receiver bool) []string {
	t.Helper()
	p := newPair(t, receiver)
	list := filepath.Join(p.root, "labels")
	p.play(envLabels + "=" + list)
	p.struck.stop()
	text, err := os.ReadFile(list)
	p.must(err)
	labels := slices.DeleteFunc(strings.Fields(string(text)), func(l string) bool { return l == "serve" }) // it only reads
	slices.Sort(labels)
	return labels
}

// TestKillAtEveryLabel kills each of two nodes at every risky file operation in turn, and fails each operation with an
// I/O error. Whatever happens, after the next start both folders are equal, with nothing lost, nothing left over, and
// nothing echoed.
func TestKillAtEveryLabel(t *testing.T) {
	level.E2E(t)
	if testing.Short() {
		t.Skip("takes a minute")
	}
	t.Parallel()
	for _, role := range []string{"publisher", "receiver"} {
		t.Run(role, func(t *testing.T) {
			labels := labelsReached(t, role == "receiver")
			t.Logf("%d labels: %v", len(labels), labels)
			for _, label := range labels {
				for _, strike := range strikes(label) {
					t.Run(strike, func(t *testing.T) {
						t.Parallel()
						strikeAt(t, role == "receiver", strike)
					})
				}
			}
		})
	}
	t.Run("patch", strikePatches)
}

var otherStrikes = flag.Bool("other-strikes", false, "strike labels in the other ways: by a full disk, and the second time that they are reached")

// strikes are the ways in which a label is struck. The search "strikes" of .ci/soak has the other ways.
func strikes(label string) []string {
	if *otherStrikes {
		return []string{label + ":1:ENOSPC", label + ":2:kill"}
	}
	return []string{label + ":1:kill", label + ":1:EIO"}
}

func strikeAt(t *testing.T, receiver bool, strike string) {
	p := newPair(t, receiver)
	list := filepath.Join(p.root, "labels")
	p.play(envFault+"="+strike, envLabels+"="+list)
	if strings.HasSuffix(strike, "kill") {
		return
	}
	reached, err := os.ReadFile(list)
	p.must(err)
	label, _, _ := strings.Cut(strike, ":")
	if !slices.Contains(strings.Fields(string(reached)), label) {
		t.Logf("%s was not reached this time: what comes first differs from run to run", label)
		return
	}
	log, err := os.ReadFile(p.struck.log)
	p.must(err)
	isOptional := label == "lease" || label == "fetch.reopen" || label == "history.ahead" // the same work is done without it
	if !isOptional && !strings.Contains(string(log), "fault asked for") {
		t.Errorf("the error at %s was reported to nobody:\n%s", strike, p.struck.lastLines(30))
	}
	if starts := strings.Count(string(log), "Listening on"); starts != 1 && !strings.HasPrefix(strike, "place.") {
		t.Errorf("the daemon was up %d times, want it to survive the error:\n%s", starts, p.struck.lastLines(30))
	}
}
