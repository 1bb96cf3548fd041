package sim

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
)

// In a private cluster, one user keeps files with a marker at ignored paths. Whatever the other users do, the marker
// must stay on that disk. private_late_linux_test.go has the files whose patterns come after them.

const (
	marker     = "PRIVATE-"
	markedSize = 77 // no other file has it, so a tree shows the marked ones
)

// secrets are the marked files of a private cluster.
type secrets struct {
	c      *cluster
	owner  *node
	serial int
	kept   map[string]bool // the contents that the user has not overwritten

	denied  map[string]func(*node) bool // further contents, and which machines must not get them
	removed []*node                     // they are no longer among the nodes

	rootsDiffer bool // the readers of a store leave a withheld version out of their trees
}

func newSecrets(c *cluster) *secrets {
	c.feature = &featureRun{spellings: map[string]string{}}
	return &secrets{c: c, kept: make(map[string]bool), denied: make(map[string]func(*node) bool)}
}

// step takes a step that changes files. One that fails does nothing.
func (s *secrets) step(n *node, st step) bool {
	switch st.verb {
	case "hide":
		s.hide(n, st.arg(0), st.has("stopped"))
	case "late":
		s.hideLate(n, st)
	case "close":
		s.close(n, st.arg(0))
	case "expel":
		s.expel(n)
	case "rename-hidden":
		s.renameHidden(n, st)
	case "write", "rm", "move":
		_, _ = n.command(st)
	default:
		return false
	}
	s.c.note("%s: %s", n.name, st)
	return true
}

// hide writes a marked file, if a pattern ignores its path at that moment.
func (s *secrets) hide(n *node, name string, stopped bool) {
	n.awaitDaemon()
	before := s.contents(n.dir)
	rule := n.why(name).Ignored
	if rule == "" || strings.HasPrefix(rule, "* (") { // that one stands in for a rule file that cannot be read
		return
	}
	makesDir := path.Base(path.Dir(name)) == "build" && n.why(path.Dir(name)).Ignored != ""
	if stopped {
		n.stop(2 * time.Second)
		time.Sleep(1500 * time.Millisecond)
	}
	if !maps.Equal(before, s.contents(n.dir)) {
		return // the rules may have changed
	}
	content := s.content(marker, markedSize)
	if makesDir {
		_ = os.Mkdir(n.abs(path.Dir(name)), 0o755) // it may exist
	}
	if os.WriteFile(n.abs(name), []byte(content), 0o644) == nil {
		delete(s.kept, before[name])
		s.owner, s.kept[content] = n, true
	}
}

// content returns a content that no other file has.
func (s *secrets) content(prefix string, size int) string {
	s.serial++
	return fmt.Sprintf("%s%0*d", prefix, size-len(prefix), s.serial)
}

// contents returns those of the files in a folder.
func (*secrets) contents(dir string) map[string]string {
	all := make(map[string]string)
	for name, f := range list(dir) {
		if !f.mode.IsDir() {
			all[name] = f.content
		}
	}
	return all
}

// track writes a repository at a directory whose index lists some files, as "git add -f" or a checkout leaves it.
func (n *node) track(s step) error {
	sh, repo, tree := newShell(n.dir), s.arg(0), make(gitTree)
	for _, name := range s.args[1:] {
		tree[name] = name
	}
	if sh.exists(repo) {
		sh.write(repo+"/.git/objects/keep", "")
		sh.write(repo+"/.git/HEAD", "ref: refs/heads/main\n")
		sh.gitStage(repo, tree)
	}
	if n.c.private != nil {
		return nil
	}
	return sh.err
}

// agree lets all disruptions end, and judges the cluster.
func (s *secrets) agree() {
	s.look()
	time.Sleep(25 * time.Second)
	err := s.c.awaitRest()
	s.look()
	reports := func(n *node) bool { status := n.status(); return len(status.Problems)+len(status.Held) > 0 }
	if err != nil && len(s.c.Faults) == 0 && !slices.ContainsFunc(s.c.nodes, reports) {
		s.c.fail("restless", "%v", err)
	}
	if len(s.c.Faults) == 0 {
		s.checkWaits()
	}
}

// look searches the trees, and all files of the other machines. A store gets only what is in a tree.
func (s *secrets) look() {
	for _, n := range s.machines() {
		n.awaitDaemon()
		page := query(n, func(r *replica.Replica, ctx context.Context) (control.TreePage, error) {
			return r.Tree(ctx, control.TreeQuery{Deleted: true})
		})
		for _, e := range page.Entries {
			if e.Kind == "file" && e.Size == markedSize || strings.Contains(e.Path, secretName) {
				s.c.fail("leaked", "%s is in the tree of %s", e.Path, n.name)
				return
			}
		}
		s.search(n)
	}
	if s.owner == nil {
		return
	}
	here := slices.Collect(maps.Values(s.contents(s.owner.dir)))
	for content := range s.kept {
		if !slices.Contains(here, content) {
			s.c.fail("displaced", "the ignored file %s has left the folder of %s", strings.TrimLeft(content[len(marker):], "0"), s.owner.name)
			return
		}
	}
}

// machines returns the members, the guests and the removed nodes.
func (s *secrets) machines() []*node {
	all := slices.Concat(s.c.nodes, s.removed)
	for _, g := range s.c.guests {
		all = append(all, g.node)
	}
	return all
}

// search looks for what a machine must not have, in its folder and its state.
func (s *secrets) search(n *node) {
	var forbidden []string
	if n != s.owner {
		forbidden = append(forbidden, marker, secretName)
	}
	for content, denied := range s.denied {
		if denied(n) {
			forbidden = append(forbidden, content)
		}
	}
	_ = filepath.WalkDir(filepath.Dir(n.dir), func(name string, e os.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return nil // a temporary file may be gone
		}
		data, _ := os.ReadFile(name)
		if i := slices.IndexFunc(forbidden, func(text string) bool { return bytes.Contains(data, []byte(text)) }); i >= 0 {
			s.c.fail("leaked", "%.40s is in %s", forbidden[i], name)
			return filepath.SkipAll
		}
		return nil
	})
}
