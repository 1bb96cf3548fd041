package sim

import (
	"os"
	"slices"
	"strings"
	"time"
)

// These steps of a private cluster each use a new directory, whose name begins with lateDir.
const (
	lateDir    = "late"
	secretName = "secret-" // begins a name that no other machine may learn
)

// hideLate writes a marked file while its node reaches nobody, and ignores it after the daemon has found it. It takes
// "DIR WHAT HOW [WHEN]":
//
//   - WHAT is "new", "large", "renamed", "deleted", or "edit" of a file that was synced.
//   - HOW is "own", "shared" or "git": where the pattern is written.
//   - WHEN is "restarted" before that, "stopped" or "paused" during it, or "killed" after it.
func (s *secrets) hideLate(n *node, st step) {
	dir, what := st.arg(0), st.arg(1)
	name, size := dir+"/"+secretName+"a.hid", markedSize
	if what == "large" {
		size = 300 << 10
	}
	if what == "edit" {
		name, size = dir+"/doc.hid", markedSize+1 // the tree keeps its entry
		s.rootsDiffer = s.c.bucket != nil
		n.try("write", name+"=old")
		time.Sleep(5 * time.Second)
	}
	defer s.isolate(n)()
	content := s.content(marker, size)
	n.try("write", name+"="+content)
	time.Sleep(4 * time.Second)
	s.owner, s.kept[content] = n, true
	switch what {
	case "renamed":
		n.try("move", name, dir+"/"+secretName+"b.hid")
	case "deleted":
		n.try("rm", name)
		delete(s.kept, content)
	}
	time.Sleep(4 * time.Second)
	switch {
	case st.has("restarted"):
		n.try("restart")
	case st.has("paused"):
		n.try("pause", "3s")
	case st.has("stopped") && !st.has("own"):
		n.stop(2 * time.Second)
		time.Sleep(1500 * time.Millisecond)
	}
	switch st.arg(2) {
	case "own":
		n.try("ignore", "/"+dir+"/*.hid")
	case "shared":
		n.try("write", dir+"/.resonateignore=*.hid")
	case "git":
		n.try("write", dir+"/.gitignore=*.hid", dir+"/.resonateignore="+includeGit)
	}
	if n.daemon.serving {
		time.Sleep(2 * time.Second)
	}
	if st.has("killed") {
		n.kill(time.Second)
	}
}

// try takes a step of a feature script. One that fails does nothing.
func (n *node) try(verb string, args ...string) { _, _ = n.command(step{verb, args}) }

// isolate makes a node reach no peer, guest or store, until end is called.
func (s *secrets) isolate(n *node) (end func()) {
	n.awaitDaemon()
	n.alone = true
	n.try("restart")
	time.Sleep(time.Second)
	return func() { n.alone = false }
}

// close syncs a file, and then has all members ignore it. No machine that comes later may get it, whatever it ignores,
// unless that reads the store, which keeps what was synced.
func (s *secrets) close(n *node, dir string) {
	content, name := s.content("CLOSED-", 30), dir+"/salary"
	n.try("write", name+"="+content)
	time.Sleep(5 * time.Second)
	n.try("write", dir+"/.resonateignore=salary")
	time.Sleep(5 * time.Second)
	serves := func(m *node) bool { m.awaitDaemon(); return !strings.HasPrefix(m.why(name).Ignored, "salary ") }
	if !slices.ContainsFunc(slices.Concat(s.c.nodes, s.removed), serves) {
		earlier := s.machines()
		s.denied[content] = func(m *node) bool { return !slices.Contains(earlier, m) && (s.c.bucket == nil || m.noStore) }
	}
}

// renameHidden writes a marked file into a directory that a pattern without wildcards ignores. It then renames the
// directory, and with "stopped" does that while the daemon does not run.
func (s *secrets) renameHidden(n *node, st step) {
	dir := st.arg(0)
	n.try("ignore", "/"+dir)
	content := s.content(marker, markedSize)
	n.try("write", dir+"/key="+content)
	s.owner, s.kept[content] = n, true
	time.Sleep(4 * time.Second)
	n.try("wait", "timeout=1s")
	if st.has("stopped") {
		n.stop(2 * time.Second)
		time.Sleep(1500 * time.Millisecond)
	}
	s.c.must(os.Rename(n.abs(dir), n.abs(dir+"-moved")))
}

// expel has a node remove the last member. Once all others have heard of that, it gets no new file.
func (s *secrets) expel(n *node) {
	c := s.c
	gone := c.nodes[len(c.nodes)-1]
	if gone == n {
		return
	}
	gone.awaitDaemon()
	id := gone.daemon.replica.Members().Key().ID()
	n.try("forget", gone.name)
	if n.awaitDaemon(); !n.daemon.replica.Members().Forgotten(id) { // it has not met that node yet
		return
	}
	c.nodes, s.removed = c.nodes[:len(c.nodes)-1], append(s.removed, gone)
	c.cables = slices.DeleteFunc(c.cables, func(w *cable) bool { return w.b == gone })
	c.running.Go(func() { <-c.ctx.Done(); gone.kill(0) })
	c.await("all have heard of the removal", func() bool {
		return !slices.ContainsFunc(c.nodes, func(m *node) bool { return !m.daemon.serving || !m.daemon.replica.Members().Forgotten(id) })
	})
	time.Sleep(time.Second) // its sessions end
	content := s.content("AFTER-", 30)
	n.try("write", "after-"+gone.name+"="+content)
	s.denied[content] = func(m *node) bool { return m == gone }
}

// checkWaits fails if a machine goes on waiting for a file that is ignored where it is.
func (s *secrets) checkWaits() {
	for _, n := range s.machines() {
		if n.awaitDaemon(); slices.Contains(s.removed, n) {
			continue
		}
		for _, p := range n.status().Problems {
			if strings.HasPrefix(p.Path, lateDir) && strings.Contains(p.Cause, "content") {
				s.c.fail("stalled", "%s waits for %s: %s", n.name, p.Path, p.Cause)
				return
			}
		}
	}
}
