package sim

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
)

// A writer is the only user of a cluster, and the judge of that user's work. No daemon may change the writer's folder,
// and all other folders must become equal to it. Only two things may need approval: an older version that is put back,
// and the loss of most of the folder.
type writer struct {
	*shell
	node       *node
	left       map[string]writtenFile // the folder as the user has left it
	leftAt     time.Time
	superseded map[pathContent]bool // what a path had before it got another content
	last       map[string]string    // the latest content of each path, also of a deleted one
	workflow   workflow             // the current one
	begun      time.Time            // when it began

	// These are about the work since the last "agree".
	putBack    map[string]bool // files with a superseded content and an old date, also under their later names
	replaced   map[string]bool // paths that were deleted, or got another content
	destroyed  map[string]bool // the files among them that were not merely rearranged
	checkedOut map[string]bool // the files among them that git has written, and can vouch for until they are touched
	fewest     int             // the smallest number of files, counting the destroyed ones
}

type pathContent struct{ path, content string }

// A fileState identifies a file and its content across renames.
type fileState struct {
	inode   uint64
	content string
}

type writtenFile struct {
	file
	inode        uint64
	mtime, ctime int64 // 0 for a directory
}

func (f writtenFile) String() string {
	return fmt.Sprintf("%v (inode %d, mtime %d, ctime %d)", f.file, f.inode, f.mtime, f.ctime)
}

// beginWriter takes the step "writer A B LAYOUT": B makes the files, and from then on only A's user works.
func (c *cluster) beginWriter(s step) {
	n, layout := c.node(s.arg(0)), layouts[s.arg(2)]
	if layout == nil {
		panic(misspelling("no such layout"))
	}
	sh := newShell(c.node(s.arg(1)).dir)
	layout(sh)
	c.must(sh.err)
	c.awaitSync()
	w := &writer{shell: sh, node: n, superseded: map[pathContent]bool{}, last: map[string]string{}}
	sh.dir, sh.pause = n.dir, w.letDaemonsRun
	c.writer = w
	w.noteWork()
	w.beginRound()
}

// beginRound waits until earlier work no longer counts towards a burst.
func (w *writer) beginRound() {
	time.Sleep(11 * time.Second)
	w.checkUntouched()
	w.putBack, w.replaced, w.destroyed = map[string]bool{}, map[string]bool{}, map[string]bool{}
	w.checkedOut, w.fewest = map[string]bool{}, w.countFiles()
}

// work takes the step "work WORKFLOW DIR".
func (w *writer) work(s step) {
	if w == nil || workflows[s.arg(0)].do == nil {
		panic(misspelling("no writer, or no such workflow"))
	}
	w.checkUntouched()
	w.workflow, w.begun, w.err, w.breaks = workflows[s.arg(0)], time.Now(), nil, 0
	w.workflow.do(w.shell, s.arg(1))
	if w.err != nil {
		w.node.c.note("a command has failed: %v", w.err) // earlier work has removed what it needs
	}
	w.noteWork()
}

// letDaemonsRun is a pause in the work. No time passes between pauses, so the author of each change is known.
func (w *writer) letDaemonsRun(length time.Duration) {
	w.noteWork()
	time.Sleep(length)
	w.checkUntouched()
}

// look lists the folder. It runs at each pause, so it reads only the files that may have changed since the last one.
func (w *writer) look() map[string]writtenFile {
	all := make(map[string]writtenFile, len(w.left))
	w.node.c.must(filepath.WalkDir(w.dir, func(full string, entry fs.DirEntry, err error) error {
		var st syscall.Stat_t
		if err := cmp.Or(err, syscall.Lstat(full, &st)); err != nil {
			return err
		}
		name := strings.TrimPrefix(full[len(w.dir):], "/")
		known := w.left[name]
		switch {
		case name == folder.StateDir:
			return fs.SkipDir
		case entry.IsDir():
			all[name] = writtenFile{mode: fs.ModeDir | fs.FileMode(st.Mode).Perm(), inode: st.Ino}
		case known.inode == st.Ino && known.ctime == st.Ctim.Nano() && known.ctime < w.leftAt.Add(-w.node.tick).UnixNano():
			all[name] = known
		default:
			all[name] = writtenFile{list(full)[""], st.Ino, st.Mtim.Nano(), st.Ctim.Nano()}
		}
		return nil
	}))
	return all
}

// noteWork records what the user has done since the last pause.
func (w *writer) noteWork() {
	before := w.left
	w.left, w.leftAt = w.look(), time.Now()
	wasPutBack := make(map[fileState]bool)
	for name, old := range before {
		if w.putBack[name] {
			wasPutBack[fileState{old.inode, old.content}] = true
		}
		now, ok := w.left[name]
		byGit := w.workflow.on == repoDir
		if w.checkedOut[name] && now != old && !byGit {
			w.destroyed[name] = true
		}
		if ok && now.content == old.content {
			continue
		}
		w.replaced[name], w.checkedOut[name] = true, byGit && !old.mode.IsDir()
		if !old.mode.IsDir() && !w.workflow.rearranges {
			w.destroyed[name] = true
		}
	}
	for name, now := range w.left {
		if last, ok := w.last[name]; ok && last != now.content {
			w.superseded[pathContent{name, last}] = true
		}
		w.last[name] = now.content
		changed := now.content != before[name].content || now.mtime != before[name].mtime
		hasOldDate := now.mtime < w.begun.Add(-w.node.tick).UnixNano()
		if changed && hasOldDate && w.superseded[pathContent{name, now.content}] || wasPutBack[fileState{now.inode, now.content}] {
			w.putBack[name] = true
		}
	}
	w.fewest = min(w.fewest, w.countFiles())
}

func (w *writer) countFiles() int {
	count := len(w.destroyed)
	for name, f := range w.left {
		if !f.mode.IsDir() && !w.destroyed[name] {
			count++
		}
	}
	return count
}

func (w *writer) checkUntouched() {
	now := w.look()
	if maps.Equal(now, w.left) {
		return
	}
	all := maps.Clone(now)
	maps.Copy(all, w.left)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if now[name] != w.left[name] {
			w.node.c.failAt("changed", name, "the writer has left %v at %s, and now has %v", w.left[name], name, now[name])
			return
		}
	}
}

// agree waits until the peers have all that is not held. Then the user approves, and the nodes must come to rest.
func (w *writer) agree() {
	c := w.node.c
	c.awaitCalm()
	for _, n := range c.nodes {
		n.awaitDaemon()
	}
	if held := w.awaitDelivery(); len(held) > 0 {
		c.note("%s: held approve", w.node.name)
		d := w.node.daemon
		d.on(func() {
			_, err := d.replica.Approve(d.ctx, nil)
			c.must(err)
		})
	}
	if len(c.Faults) > 0 {
		return
	}
	if err := c.awaitRest(); err != nil {
		c.failAt("restless", c.troubledPath(), "%.1000v", err)
	}
	w.beginRound()
	for _, n := range c.nodes {
		c.checkEqual(n, w.node, list(w.dir))
		if splits := views["splits"](n, ""); len(splits) > 0 {
			c.failAt("listed", "", "%s lists the splits %v", n.name, splits)
		}
	}
}

// awaitDelivery returns the held changes, once all others have arrived. After a fault it returns none.
func (w *writer) awaitDelivery() []control.Held {
	c := w.node.c
	for begun := time.Now(); len(c.Faults) == 0; {
		time.Sleep(5*time.Second + time.Since(begun))
		w.checkUntouched()
		held := w.node.status().Held
		needless := slices.IndexFunc(held, func(h control.Held) bool { return !w.mayHold(h) })
		peer, name := w.undelivered(held)
		switch {
		case needless < 0 && peer == nil:
			return held
		case time.Since(begun) < agreeWithin:
		case needless >= 0:
			h := held[needless]
			c.failAt("held", h.Path, "%s is held as %s, of %d paths; %d files were put back, and %d of %d destroyed",
				h.Path, h.Kind, len(held), len(w.putBack), len(w.destroyed), w.fewest)
		default:
			c.failAt("undelivered", name, "%s differs at %s, which is not among the %d held paths%.500s",
				peer.name, name, len(held), troubles(peer.status()))
		}
	}
	return nil
}

func (w *writer) mayHold(h control.Held) bool {
	switch h.Kind {
	case "old-copy":
		for name := range w.putBack {
			removedWithIt := strings.HasPrefix(name, h.Path+"/") && !w.exists(h.Path)
			if removedWithIt || w.goesWith(h.Path, name) {
				return true
			}
		}
	case "deleted", "rewritten":
		limit, count := reconcile.DefaultBurst, len(w.destroyed)
		return w.replaced[h.Path] && count > limit.Files && float64(count) > limit.Share*float64(w.fewest)
	}
	return false
}

// goesWith reports whether a path is a certain file, or a part of that file's database or repository. Of a work
// tree, only the files with an earlier content go with the git directory.
func (w *writer) goesWith(name, file string) bool {
	if workTree, _, ok := strings.Cut(name, "/.git"); ok {
		return strings.HasPrefix(file, workTree+"/")
	}
	if workTree, _, ok := strings.Cut(file, "/.git/"); ok {
		return strings.HasPrefix(name, workTree+"/") && w.superseded[pathContent{name, w.last[name]}]
	}
	database := strings.NewReplacer("-journal", "", "-wal", "").Replace
	return database(name) == database(file)
}

// undelivered returns a peer and a path at which it differs from the writer, unless a held change explains that.
func (w *writer) undelivered(held []control.Held) (*node, string) {
	waits := make(map[string]bool)
	for _, h := range held {
		for name := h.Path; name != "."; name = path.Dir(name) {
			waits[name] = true
		}
	}
	want := list(w.dir)
	for _, n := range w.node.c.nodes {
		for _, name := range list(n.dir).differences(want) {
			if !waits[name] {
				return n, name
			}
		}
	}
	return nil, ""
}
