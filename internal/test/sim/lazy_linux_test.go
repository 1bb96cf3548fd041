package sim

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/engine/replica"
	"resonate/internal/folder"
	"resonate/internal/network/members"
	"resonate/internal/test/level"
	"resonate/locking"
	"resonate/merkle"
)

// The user of a lazy node works through the mount. This file makes the calls to the replica that the mount makes for
// files that are not downloaded.

// mountWait is how long a step waits for a download or a lock.
const mountWait = 10 * time.Second

func (c *cluster) hasLazy() bool {
	return slices.ContainsFunc(c.nodes, func(n *node) bool { return n.lazy })
}

// view returns what the user of a node sees at and below a path, downloaded or not.
func (n *node) view(top string) listing {
	absent := n.notDownloaded(top) // first, because it lets time pass
	found := list(filepath.Join(n.dir, top))
	for path, e := range absent {
		f := file{mode: fs.FileMode(e.Mode), content: n.c.ledger.textOf(e.Content)}
		for _, x := range e.Xattrs {
			f.tag = string(x.Value)
		}
		found[strings.TrimPrefix(path[len(top):], "/")] = f
	}
	return found
}

// notDownloaded returns the files at and below a path that a node does not have on its disk.
func (n *node) notDownloaded(top string) map[string]*replica.Placeholder {
	d, found := n.daemon, make(map[string]*replica.Placeholder)
	if !n.lazy || !d.serving {
		return found
	}
	paths := []string{top}
	for path, f := range list(filepath.Join(n.dir, top)) {
		if dir := filepath.Join(top, path); f.mode.IsDir() {
			d.on(func() {
				for _, name := range d.replica.ElsewhereIn(dir) {
					paths = append(paths, merkle.Join(dir, name))
				}
			})
		}
	}
	for _, path := range paths {
		d.on(func() {
			if e := d.replica.Elsewhere(path); e != nil {
				found[path] = e
			}
		})
	}
	return found
}

// textOf returns the text that has a hash, if any folder has had it.
func (l *ledger) textOf(content merkle.Hash) string {
	if _, known := l.texts[content]; !known {
		for _, n := range l.c.nodes {
			l.noteTexts(list(n.dir))
			l.noteTexts(list(filepath.Join(n.dir, folder.HistoryDir)))
		}
	}
	return l.texts[content]
}

func (l *ledger) noteTexts(files listing) {
	for _, f := range files {
		if blocks, _, err := merkle.Split(strings.NewReader(f.content), nil); err == nil {
			l.texts[blocks.Root()] = f.content
		}
	}
}

// throughMount takes a user's step at a lazy node. A step that replaces files that are not downloaded removes them
// first.
func (n *node) throughMount(v verb, s step) {
	l, d, path := n.c.ledger, n.daemon, s.arg(0)
	isRemote := func(path string) bool { return n.notDownloaded(path)[path] != nil }
	refused := false
	switch s.verb {
	case "remove", "rm-r", "save":
		absent := n.notDownloaded(path)
		refused = s.verb != "rm-r" && len(absent) > 0 && absent[path] == nil ||
			s.verb == "save" && isRemote(path+saveSuffix) // left by a power cut
		for _, file := range slices.Sorted(maps.Keys(absent)) {
			if !refused {
				n.removeRemote(file)
			}
		}
	case "move":
		if len(n.notDownloaded(path)) > 0 {
			n.moveRemote(v, s)
			return
		}
		if isRemote(s.arg(1)) && list(filepath.Join(n.dir, path))[""].mode.IsRegular() && n.read(path) != "" {
			n.removeRemote(s.arg(1))
		}
	case "swap":
		n.download(s.arg(1))
		fallthrough
	case "overwrite", "edit", "chmod", "touch", "tag", "link":
		n.download(path)
	}
	for _, operand := range v.paths(s) {
		refused = refused || len(n.notDownloaded(operand)) > 0
	}
	if refused || !d.serving {
		n.c.note("%s: %s (refused)", n.name, s)
		return
	}
	l.act(n, v, s)
}

// download waits until a file is on the disk of a node, or cannot be had.
func (n *node) download(path string) {
	n.call(func(ctx context.Context, r *replica.Replica) error {
		r.Used(path)
		return r.Fetch(ctx, path)
	})
}

// call runs f in the node's daemon. Its error is only logged: the judge looks at the folders.
func (n *node) call(f func(context.Context, *replica.Replica) error) (ok bool) {
	d := n.daemon
	if !d.serving {
		return false
	}
	ctx, cancel := context.WithTimeout(d.ctx, mountWait)
	defer cancel()
	var err error
	if d.on(func() { err = f(ctx, d.replica) }); err != nil {
		n.c.note("%s: %v", n.name, err)
	}
	return err == nil
}

// changeRemote takes a step that only the daemon can take, under the locks of its paths. If the daemon fails or is
// killed meanwhile, the step may have happened or not.
func (n *node) changeRemote(v verb, s step, possible func() bool, change func(context.Context, *replica.Replica) error) {
	var scopes []locking.Scope
	kind := locking.OnePath
	if list(filepath.Join(n.dir, s.arg(0)))[""].mode.IsDir() {
		kind = locking.Tree
	}
	for _, path := range slices.Sorted(slices.Values(v.paths(s))) {
		scopes = append(scopes, locking.Scope{Kind: kind, Path: path})
	}
	var hold *replica.PathLock
	l, d := n.c.ledger, n.daemon
	held := n.call(func(ctx context.Context, r *replica.Replica) (err error) {
		hold, err = r.Acquire(ctx, scopes, replica.HoldOptions{})
		return err
	})
	if !held {
		return
	}
	defer d.on(hold.End)
	if !possible() || d != n.daemon {
		return
	}
	before := n.view(s.args[len(scopes)-1])
	l.actBy(n, v, s, before, func() error {
		if n.call(change) && !d.killed {
			return nil
		}
		uncertain := l.newDeed(n, v.paths(s))
		uncertain.mayBeLost = true
		l.deeds = append(l.deeds, uncertain)
		l.settleDebts(uncertain, s, before.lines(), nil)
		return errors.ErrUnsupported
	})
}

func (n *node) removeRemote(path string) {
	n.changeRemote(verbs["remove"], step{"remove", []string{path}},
		func() bool { return n.notDownloaded(path)[path] != nil },
		func(_ context.Context, r *replica.Replica) error {
			was, err := r.RemoveElsewhere(path)
			if err == nil && !was {
				err = fs.ErrExist
			}
			return err
		})
}

// moveRemote renames a file that is not downloaded, or a directory with such files, to a free name.
func (n *node) moveRemote(v verb, s step) {
	from, to := s.arg(0), s.arg(1)
	if within(from, to) || within(to, from) || n.folds && hasTwin(v.paths(s)) {
		return
	}
	n.changeRemote(v, s, func() bool {
		return len(n.view(to)) == 0 && len(n.notDownloaded(from)) > 0 &&
			list(filepath.Join(n.dir, filepath.Dir(to)))[""].mode.IsDir()
	}, func(ctx context.Context, r *replica.Replica) error { return r.Rename(ctx, from, to) })
}

// pin is "resonate pin" or "resonate unpin".
func (n *node) pin(path string, on bool) {
	n.call(func(ctx context.Context, r *replica.Replica) (err error) {
		if on {
			_, err = r.Pin(ctx, []string{path})
		} else {
			_, err = r.Unpin(ctx, []string{path})
		}
		return err
	})
}

// checkPins wants all pinned files to be downloaded.
func (n *node) checkPins() {
	var pins []string
	if !n.lazy || !n.call(func(ctx context.Context, r *replica.Replica) (err error) {
		pins, err = r.Pinned(ctx)
		return err
	}) {
		return
	}
	for _, pin := range pins {
		for path := range n.notDownloaded(pin) {
			n.c.failAt("unpinned", path, "%s has pinned %s, and has not downloaded %s", n.name, pin, path)
		}
	}
}

// forgetFormerNodes is "resonate peers forget" for each member that a restore has replaced by a new node. Until then,
// the nodes wait for it if it had the only copy of a content.
func (c *cluster) forgetFormerNodes() {
	var present []members.ID
	for _, n := range c.nodes {
		if !n.daemon.serving {
			return
		}
		present = append(present, n.daemon.replica.Members().Key().ID())
	}
	first := c.nodes[0]
	for _, m := range first.daemon.replica.Members().List() {
		if m.Forgotten || slices.Contains(present, m.ID) {
			continue
		}
		c.note("%s: peers forget %s", first.name, m.Name)
		first.call(func(ctx context.Context, r *replica.Replica) error {
			return r.ChangeMembers(ctx, func(s *members.Set) error {
				_, err := s.Forget(m.ID, time.Now())
				return err
			})
		})
	}
}

// drawLazy returns the script of a seed with at least one lazy node. The first node keeps all files, and is connected
// with every other one.
func drawLazy(seed uint64, without []string) script {
	a := newAuthor(seed, append([]string{"chain", "site"}, without...))
	a.lazy = true
	return a.script(seed)
}

// lazyOptions returns the options of the next node: the second one is lazy, and each later one may be.
func (a *author) lazyOptions() string {
	if !a.lazy || len(a.nodes) == 0 || len(a.nodes) > 1 && a.oneIn(2) {
		return ""
	}
	a.lazyNodes = append(a.lazyNodes, string(rune('A'+len(a.nodes))))
	return "lazy " + pick(a, "", "cache=1", "cache=1", "cache=40000")
}

// populate gives the lazy nodes files that they have not downloaded.
func (a *author) populate() {
	for _, path := range a.paths {
		if verb := pick(a, "create", "create", "mkdir"); !a.oneIn(4) && a.guess(verb, path, "") {
			a.say(pick(a, a.nodes...)+":", verb, path, a.word(), pick(a, a.sizes...))
		}
	}
	a.say("agree")
}

// onDemand has the user of a lazy node read, pin or rename a file, often offline while another user changes it.
func (a *author) onDemand() {
	user, path := pick(a, a.lazyNodes...), pick(a, a.paths...)
	switch verb := pick(a, "read", "read", "pin", "unpin", "move", "move", "move"); verb {
	case "move":
		to := pick(a, append([]string{"e", "f"}, a.paths...)...)
		for i := 0; i < 8 && !a.guess(verb, path, to); i++ {
			path = pick(a, a.paths...)
		}
		if !a.calm && a.oneIn(2) {
			a.say(user+":", "cut", a.upTo(4*time.Second))
		}
		a.say(user+":", verb, path, to)
		if a.oneIn(2) {
			a.say(pick(a, a.nodes...)+":", pick(a, "remove "+path, "save "+path+" "+a.word(), "move "+path+" g"))
		}
	default:
		a.say(user+":", verb, path)
	}
}

// TestLazyClusters runs the first seeds of -sim-lazy.
func TestLazyClusters(t *testing.T) {
	level.E2E(t)
	var w worker
	defer w.stop()
	for seed := uint64(1); seed <= 100; seed++ {
		if out := w.run(order{drawLazy(seed, nil), false}); len(out.Faults) > 0 {
			t.Errorf("seed %d of -sim-lazy: %v", seed, out.Faults[0])
		}
	}
}
