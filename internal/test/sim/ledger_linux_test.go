package sim

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/folder"
	"resonate/internal/test/sim/kernel"
	"resonate/locking/quorum"
	"resonate/merkle"
)

// A ledger is what the judge knows of the users' work. It knows nothing of how the product decides.
//
// Each deed of a user is done once more in the mirror, a directory without a daemon. Where no two users have met in a
// round, all folders have to end up like the mirror.
type ledger struct {
	c      *cluster
	mirror string
	linked bool // there may be hard links, so a deed can change any path

	synced  []*node          // at the end of the last round
	orphans []*deed          // locks that a daemon had, or had asked for, at its end: they last as long as its session
	owed    map[string]*deed // lines that a user has written, and no user has done away with
	remnant map[string]bool  // contents that a loss of power or a failing disk has left

	texts map[merkle.Hash]string // for the files that a lazy node has not downloaded

	round
}

// A round is what has happened since all nodes last synced.
type round struct {
	deeds      []*deed
	killed     bool           // a daemon was killed, and may not know which version its user saw
	disturbed  bool           // there was a disruption
	copied     bool           // a node has begun with a copy, so it tells of each path as if its user had just made it
	rolledBack bool           // the store has gone back to a snapshot
	table      quorum.TableID // of the last explicit lock
	claims     []*deed        // the explicit locks
	restored   []*node        // they have gone back to a backup
	backdated  []*node        // their users have set the date of a file back, as a restore does
	distrusted []*node        // their disks may have lost what was written, or be out of date
}

// A deed is one step of a user that has succeeded.
type deed struct {
	node      *node
	by        *node    // node, or who has gone on from this deed in full knowledge of it
	paths     []string // in lower case, as some disks fold names
	at        time.Time
	spelled   string // its last path, as the user wrote it
	writes    bool
	inPlace   string // the text that an edit has left
	locked    bool   // under an explicit lock
	mayBeLost bool   // it may be undone, or meet an older deed
}

func newLedger(c *cluster) *ledger {
	l := &ledger{c: c, owed: make(map[string]*deed), remnant: make(map[string]bool), texts: make(map[merkle.Hash]string)}
	l.mirror = filepath.Join(c.kernel.Mount("mirror", kernel.DiskOptions{}).Path(), "folder")
	c.must(os.Mkdir(l.mirror, 0o755))
	return l
}

// act has the user of a node take a step, and notes what follows from it. A step that fails has changed nothing.
func (l *ledger) act(n *node, v verb, s step) {
	paths := v.paths(s)
	l.actBy(n, v, s, list(filepath.Join(n.dir, paths[len(paths)-1])), func() error { return v.doIn(n.dir, s) })
}

// actBy is act for a step that do takes. before is what the user sees at its last path.
func (l *ledger) actBy(n *node, v verb, s step, before listing, do func() error) {
	if l.c.mixed != nil {
		l.c.mixed.act(n, v, s, before, do)
		return
	}
	paths := v.paths(s)
	last := paths[len(paths)-1]
	informed := len(before) > 0 && maps.Equal(before, list(filepath.Join(l.mirror, last)))
	var err error
	if n.withSoundDisk(func() { err = do() }); err != nil {
		l.c.note("%s: %s (fails)", n.name, s)
		return
	}
	l.c.note("%s: %s", n.name, s)
	if v.writes && l.c.hasLazy() {
		l.noteTexts(list(filepath.Join(n.dir, last)))
	}
	l.c.timeAction(n.name+": "+s.String(), paths...)
	l.linked = l.linked || s.verb == "link"
	if s.verb == "touch" {
		l.backdated = append(l.backdated, n)
	}
	d := l.newDeed(n, paths)
	d.writes, d.locked = v.writes, n.holds(last)
	d.spelled = last
	if s.verb == "edit" {
		d.inPlace = n.read(last)
	}
	d.mayBeLost = l.c.holding.noteDeed(n, v, s) || d.mayBeLost || n.folds && hasTwin(paths)
	if v.replaces || v.writes {
		l.settleDebts(d, s, before.lines(), list(filepath.Join(n.dir, last)).lines())
	}
	if len(paths) == 1 {
		l.takeOver(d, informed)
	}
	l.deeds = append(l.deeds, d)
	if err := v.doIn(l.mirror, s); err != nil && !slices.ContainsFunc(paths, l.contested()) {
		l.c.fail("wrong", "the folder of %s was not as its user had left it: %v", n.name, err)
	}
}

// paths returns the operands of a step that are paths.
func (v verb) paths(s step) []string {
	if v.twoPaths {
		return []string{s.arg(0), s.arg(1)}
	}
	return []string{s.arg(0)}
}

func (v verb) doIn(dir string, s step) error {
	if v.twoPaths {
		s.args = []string{s.arg(0), filepath.Join(dir, s.arg(1))}
	}
	return v.do(filepath.Join(dir, s.arg(0)), s)
}

func (l *ledger) newDeed(n *node, paths []string) *deed {
	late := l.c.bucket != nil && len(l.synced) > 0 && !slices.Contains(l.synced, n) // it may not have read the store yet
	d := &deed{node: n, by: n, at: time.Now(), mayBeLost: l.copied || late || slices.Contains(l.distrusted, n)}
	for _, path := range paths {
		d.paths = append(d.paths, strings.ToLower(path))
	}
	return d
}

// settleDebts takes in the lines at a path before a step and after it.
func (l *ledger) settleDebts(d *deed, s step, before, after map[string]bool) {
	for line := range before {
		if !after[line] {
			delete(l.owed, line)
		}
	}
	if s.verb == "rm-r" && slices.Contains(l.distrusted, d.node) { // it is meant for the files that the disk has lost, too
		maps.DeleteFunc(l.owed, func(_ string, e *deed) bool { return e.node == d.node && within(e.spelled, d.spelled) })
	}
	for line := range after {
		if word, _, _ := strings.Cut(line[2:], "-"); d.writes && word == s.arg(1) {
			l.owed[line] = d
		}
	}
}

// takeOver lets a deed go on from those of another user at the same path, without a conflict. That is promised if the
// user saw the very text that the other wrote last, or if each had the lock in an undisturbed round.
func (l *ledger) takeOver(d *deed, informed bool) {
	earlier := slices.DeleteFunc(slices.Clone(l.deeds), func(e *deed) bool { return !l.meet(d, e) })
	if len(earlier) == 0 || l.linked {
		return
	}
	last := earlier[len(earlier)-1]
	seen, locked := informed && last.writes && last.spelled == d.spelled, d.locked && !l.disturbed
	for _, e := range earlier {
		if e.by != last.by || !slices.Equal(e.paths, d.paths) {
			return
		}
		locked = locked && e.locked
	}
	if seen && !d.mayBeLost && !last.mayBeLost || locked {
		for _, e := range earlier {
			e.by = d.by
		}
	}
}

// reach returns the paths at and below which a deed may change something.
func (l *ledger) reach(d *deed) []string {
	if l.linked {
		return []string{""}
	}
	if !d.mayBeLost {
		return d.paths
	}
	var tops []string // the directories above it may come back with it
	for _, path := range d.paths {
		top, _, _ := strings.Cut(path, "/")
		tops = append(tops, top)
	}
	return tops
}

func (l *ledger) meet(a, b *deed) bool {
	return slices.ContainsFunc(l.reach(a), func(p string) bool {
		return slices.ContainsFunc(l.reach(b), func(q string) bool { return within(p, q) || within(q, p) })
	})
}

func within(path, dir string) bool {
	return dir == "" || path == dir || strings.HasPrefix(path, dir+"/")
}

// conflictTag is what the name of a conflict copy has beyond that of its file.
var conflictTag = regexp.MustCompile(`\.conflict-[^/.]*`)

// contested returns a function that tells whether more than one outcome is right at a path.
func (l *ledger) contested() func(path string) bool {
	var open []*deed
	for _, d := range l.deeds {
		concurrent := func(e *deed) bool { return (e.by != d.by || l.killed && e.node != d.node) && l.meet(d, e) }
		if d.mayBeLost || l.trespasses(d) || slices.ContainsFunc(l.deeds, concurrent) {
			open = append(open, d)
		}
	}
	for i := 0; i < len(open); i++ {
		for _, d := range l.deeds {
			if l.meet(d, open[i]) && !slices.Contains(open, d) {
				open = append(open, d)
			}
		}
	}
	return func(path string) bool {
		path = strings.ToLower(conflictTag.ReplaceAllString(path, ""))
		path = strings.TrimSuffix(path, saveSuffix) // a loss of power may cut a save short
		return slices.ContainsFunc(open, func(d *deed) bool {
			return slices.ContainsFunc(l.reach(d), func(dir string) bool { return within(path, dir) })
		})
	}
}

// claim notes an explicit lock. What other users do below it without a lock of their own may be set aside or undone.
func (l *ledger) claim(n *node, path string) {
	l.claims = append(l.claims, l.newDeed(n, []string{path}))
}

// noteTable is for the table that has granted an explicit lock. Nodes that have just met may still have a table each,
// and the locks of two tables order nothing.
func (l *ledger) noteTable(table quorum.TableID) {
	l.disturbed = l.disturbed || l.table != (quorum.TableID{}) && table != l.table
	l.table = table
}

// orphanTime is how long the lock of a daemon that has ended may still be in the table.
const orphanTime = time.Minute

// noteOrphan is for an explicit lock that a daemon could not give back.
func (l *ledger) noteOrphan(n *node, path string) {
	l.orphans = append(l.orphans, l.newDeed(n, []string{path}))
}

// trespasses tells whether a deed may have met another user's lock.
func (l *ledger) trespasses(d *deed) bool {
	if slices.ContainsFunc(l.orphans, func(o *deed) bool { return l.meet(d, o) && d.at.Sub(o.at) < orphanTime }) {
		return true
	}
	return (!d.locked || l.disturbed || len(d.paths) > 1) &&
		slices.ContainsFunc(l.claims, func(claim *deed) bool { return claim.node != d.node && l.meet(d, claim) })
}

// twinName is the one name that users spell in two ways.
const twinName = "c"

func hasTwin(paths []string) bool {
	return slices.ContainsFunc(paths, func(path string) bool { return within(strings.ToLower(path), twinName) })
}

// markRoundUncertain is for a node that begins with a copy of a folder. Whatever was under way may come back with it.
// So may all of a backup that was just restored: the new node knows of no deletion.
func (l *ledger) markRoundUncertain(n *node) {
	if len(l.restored) > 0 {
		l.markAllUncertain(n)
	}
	for _, d := range l.deeds {
		d.mayBeLost = true
	}
	l.copied = true
}

// noteRestored is for a node that has gone back to a backup. If no node is left that has what all have agreed on, the
// folder may go back, too. For a copy see markRoundUncertain.
func (l *ledger) noteRestored(n *node) {
	l.restored = append(l.restored, n)
	remembers := func(n *node) bool { return !n.lazy && !slices.Contains(l.restored, n) }
	if l.copied || l.rolledBack || len(l.synced) > 0 && !slices.ContainsFunc(l.synced, remembers) {
		l.markAllUncertain(n)
	}
}

// noteRollback is for a store that has gone back. If a node has too, the two show each other the same old state, and
// nothing can tell it from the present. Files that were deleted since may come back.
func (l *ledger) noteRollback() {
	if l.rolledBack = true; len(l.restored) > 0 {
		l.markAllUncertain(l.restored[0])
	}
}

func (l *ledger) markAllUncertain(n *node) {
	l.deeds = append(l.deeds, &deed{node: n, by: n, paths: []string{""}, mayBeLost: true})
}

// distrust is for a disk that has lost what was written to it in this round, or may have. The deeds of its user may be
// undone. With a backup, those that were under way when it was taken may be done again.
func (l *ledger) distrust(n *node, underWay ...*deed) {
	l.distrusted = append(l.distrusted, n)
	for _, d := range slices.Concat(l.deeds, underWay) {
		// Once is enough: a daemon on a full disk may be restarted a hundred times.
		marked := func(e *deed) bool { return e.node == n && e.mayBeLost && slices.Equal(e.paths, d.paths) }
		if d.node == n && !slices.ContainsFunc(l.deeds, marked) {
			l.deeds = append(l.deeds, l.newDeed(n, d.paths))
		}
	}
	for _, f := range n.onDisk() {
		l.remnant[f.content] = true
	}
}

// onDisk returns what a node has in its folder, and what its daemon has just taken out of there or is about to put in.
func (n *node) onDisk() listing {
	files := list(n.dir)
	for name, f := range list(filepath.Join(n.dir, folder.TmpDir)) {
		files[folder.TmpDir+"/"+name] = f
	}
	return files
}

// forgive is for a disk that has lost some of what it had before. A line that it has lost is owed no longer if no other
// folder has it. Nor is it if the user had rewritten its file in place: that destroys it without a daemon, too.
func (l *ledger) forgive(n *node, before listing) {
	after, elsewhere := list(n.dir), make(map[string]bool)
	restored := slices.Contains(l.restored, n)
	for _, other := range l.c.nodes {
		// A lazy node may have heard already that the disk has a file for good, and evict its own copy.
		if other != n && !(restored && other.lazy) {
			maps.Copy(elsewhere, list(other.dir).lines())
		}
	}
	left, kept := after.lines(), l.keptLines()
	if restored && l.c.hasLazy() { // a lazy node may know of a later move, without its content
		left = nil
	}
	for path, f := range before {
		rewritten := slices.ContainsFunc(l.deeds, func(d *deed) bool { return d.node == n && d.inPlace == f.content })
		for line := range (listing{path: f}).lines() {
			if !left[line] && (!elsewhere[line] || rewritten) {
				delete(l.owed, line)
			}
		}
	}
	maps.DeleteFunc(l.owed, func(line string, _ *deed) bool { return !kept[line] && !n.onDisk().lines()[line] })
}

// keptLines returns the lines that are in a folder or in a history.
func (l *ledger) keptLines() map[string]bool {
	kept := make(map[string]bool)
	for _, n := range l.c.nodes {
		maps.Copy(kept, list(n.dir).lines())
		maps.Copy(kept, list(filepath.Join(n.dir, folder.StateDir, "history")).lines())
	}
	return kept
}

// endRound has the next round begin from what all nodes have agreed on.
func (l *ledger) endRound(synced *node, files listing) {
	l.c.must(os.RemoveAll(l.mirror))
	l.c.copyTree(synced.dir, l.mirror)
	lines := files.lines()
	maps.DeleteFunc(l.owed, func(line string, _ *deed) bool { return !lines[line] })
	l.synced, l.round = slices.Clone(l.c.nodes), round{}
	l.linked = l.linked && (l.c.hasLazy() || slices.ContainsFunc(l.c.nodes, (*node).hasHardLinks))
}

// hasHardLinks reports whether a file in the node's folder has several names there.
func (n *node) hasHardLinks() bool {
	inodes := make(map[uint64]bool)
	for path := range list(n.dir) {
		var st unix.Stat_t
		if unix.Lstat(filepath.Join(n.dir, path), &st) == nil && inodes[st.Ino] {
			return true
		}
		inodes[st.Ino] = true
	}
	return false
}

// countExcused counts the users' steps of this round, and those that the mirror does not judge.
func (l *ledger) countExcused(excused func(path string) bool) {
	for _, d := range l.deeds {
		if d.spelled == "" {
			continue // it only stands for a doubt
		}
		if l.c.Steps++; excused(d.spelled) {
			l.c.Excused++
		}
	}
}
