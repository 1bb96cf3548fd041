package sim

import (
	"maps"
	"slices"
	"time"

	"resonate/internal/engine/replica"
	"resonate/internal/folder"
)

// A census judges a mixed cluster. No mirror can say what its folders must hold, so it counts the copies of each line
// on the disks. Users sync their disks after each step, so a loss of power excuses nothing.
type census struct {
	c        *cluster
	fates    map[string]*fate // by line
	stocks   map[*node]*stock
	dirMoved bool // selections may have followed a rename
}

// A fate is what users have done to a line.
type fate struct {
	synced    bool      // it has had a copy that no user has withdrawn
	moved     bool      // a user has renamed its file, perhaps to a name that some node does not keep
	withdrawn []*node   // their users have ignored their copy, or have changed it in a receive-only folder
	trusted   time.Time // until then, a peer may act on the confirmation of a withdrawn copy
	local     *node     // the receive-only node whose user has written it
}

// A stock is what the judge has seen on one disk.
type stock struct {
	had     map[string]bool // the paths of all files so far
	left    listing         // what its user's last step has left
	widened time.Time       // when its user last changed what it keeps; zero: not in this round
}

func newCensus(c *cluster) *census {
	return &census{c: c, fates: make(map[string]*fate), stocks: make(map[*node]*stock)}
}

func (m *census) fate(line string) *fate {
	if m.fates[line] == nil {
		m.fates[line] = new(fate)
	}
	return m.fates[line]
}

func (m *census) stock(n *node) *stock {
	if m.stocks[n] == nil {
		m.stocks[n] = &stock{had: make(map[string]bool)}
	}
	return m.stocks[n]
}

func (m *census) widened(n *node) { m.stock(n).widened = time.Now() }

// files returns the regular files in the node's folder.
func (n *node) files() listing {
	files := list(n.dir)
	maps.DeleteFunc(files, func(_ string, f file) bool { return !f.mode.IsRegular() })
	return files
}

// act is ledger.actBy for a mixed cluster.
func (m *census) act(n *node, v verb, s step, before listing, do func() error) {
	l, paths := m.c.ledger, v.paths(s)
	m.count()
	n.makeParents(v, s)
	source := before
	if v.twoPaths {
		source = n.view(paths[0])
		m.dirMoved = m.dirMoved || source[""].mode.IsDir()
		for line := range source.lines() {
			m.fate(line).moved = true
		}
	}
	if err := do(); err != nil {
		m.c.note("%s: %s (fails)", n.name, s)
		return
	}
	m.c.note("%s: %s", n.name, s)
	n.disk.Sync()
	stock := m.stock(n)
	stock.left = n.files()
	for path := range stock.left {
		stock.had[path] = true
	}
	d := l.newDeed(n, paths)
	d.writes, d.spelled = v.writes, paths[len(paths)-1]
	after := list(n.abs(d.spelled))
	l.noteTexts(after)
	if n.mode != replica.Receive {
		l.settleDebts(d, s, before.lines(), after.lines())
		return
	}
	for line := range after.lines() {
		if !source.lines()[line] {
			m.fate(line).local = n
		}
	}
	m.withdraw(n, before.lines())
	m.withdraw(n, source.lines())
}

// confirmationTime is how long after its arrival a node may act on a peer's answer that it stores a file.
const confirmationTime = 500 * time.Millisecond

// withdraw is for copies that stop counting by their user's doing. If one was the last, that is not the daemons' fault.
func (m *census) withdraw(n *node, lines map[string]bool) {
	wait := confirmationTime
	for _, w := range m.c.cables {
		wait = max(wait, confirmationTime+time.Until(w.stalledUntil))
	}
	for line := range lines {
		f := m.fate(line)
		f.withdrawn, f.trusted = append(f.withdrawn, n), time.Now().Add(wait)
	}
	m.c.clients.Go(func() {
		if len(lines) > 0 && sleep(m.c.ctx.Done(), wait) {
			m.count()
		}
	})
}

// publishLocal is for a receive-only node that begins to send its changes.
func (m *census) publishLocal(n *node) {
	for line, f := range m.fates {
		if f.local == n {
			f.local = nil
		}
		if n.mode == replica.Receive && slices.Contains(f.withdrawn, n) {
			delete(m.c.ledger.owed, line)
		}
	}
}

// copies counts the files that have a line.
type copies struct {
	all     int
	synced  int // those that their node does not ignore
	certain int // those of synced that no user has withdrawn
}

// count checks the disks while the daemons work.
func (m *census) count() { m.countWith(folder.TmpDir, folder.HistoryDir) }

// countWith checks the disks. A line may be missing from the folders while it is in one of some other directories.
func (m *census) countWith(dirs ...string) {
	found, owed := make(map[string]copies), m.c.ledger.owed
	for _, n := range m.c.nodes {
		files := n.files()
		m.checkArrivals(n, files)
		for path, file := range files {
			for line := range (listing{path: file}).lines() {
				found[line] = m.addCopy(found[line], n, path, line)
			}
		}
	}
	for _, line := range slices.Sorted(maps.Keys(owed)) {
		f, has := m.fate(line), found[line]
		switch {
		case has.certain > 0:
			f.synced = true
		case !time.Now().After(f.trusted):
			f.synced = false
			if slices.ContainsFunc(f.withdrawn, func(n *node) bool { return n.mode == replica.Receive }) {
				delete(owed, line)
			}
		case has.synced > 0, has.all > 0 && (!f.synced || f.moved), m.isIn(dirs, line):
		case has.all > 0:
			m.c.failAt("last-copy", owed[line].spelled, "the line %q is left only where it is ignored", line)
		case m.isIn([]string{folder.HistoryDir}, line):
			m.c.failAt("displaced", owed[line].spelled, "the line %q is only in a history, and no user has removed it", line)
		default:
			m.c.failAt("lost", owed[line].spelled, "the line %q is in no folder and in no history", line)
		}
		if len(m.c.Faults) > 0 {
			return
		}
	}
}

func (m *census) addCopy(has copies, n *node, path, line string) copies {
	f := m.fate(line)
	if f.local != nil && f.local != n {
		m.c.failAt("leaked", path, "%s has %s with a line of the receive-only %s", n.name, path, f.local.name)
	}
	has.all++
	if !n.ignores(path) {
		has.synced++
		if !slices.Contains(f.withdrawn, n) {
			has.certain++
		}
	}
	return has
}

func (m *census) isIn(dirs []string, line string) bool {
	return slices.ContainsFunc(m.c.nodes, func(n *node) bool {
		return slices.ContainsFunc(dirs, func(dir string) bool { return list(n.abs(dir)).lines()[line] })
	})
}

// checkArrivals wants no file on a disk that its user has not asked for. That user could delete it for all, unawares.
func (m *census) checkArrivals(n *node, files listing) {
	stock := m.stock(n)
	if n.mode == replica.Send && !maps.Equal(files, stock.left) {
		m.c.fail("changed", "the daemon of the send-only %s has changed %v", n.name, files.differences(stock.left))
	}
	for _, path := range slices.Sorted(maps.Keys(files)) {
		if stock.had[path] {
			continue
		}
		stock.had[path] = true
		followed := m.dirMoved || m.isMoved(files[path]) || stock.had[conflictTag.ReplaceAllString(path, "")] && conflictTag.MatchString(path)
		switch {
		case n.lazy && !n.demands && !m.mayBePassedOn(files[path]):
			m.c.failAt("unasked", path, "the lazy %s has downloaded %s, and its user has done nothing", n.name, path)
		case n.selection.LeavesOut(path, false) && stock.widened.IsZero() && !followed:
			m.c.failAt("unasked", path, "%s has downloaded %s, which it has not selected", n.name, path)
		}
	}
}

// mayBePassedOn reports whether a node may have had no way to a file but through a lazy one, for longer than a dial.
func (m *census) mayBePassedOn(f file) bool {
	var written time.Time
	for line := range (listing{"": f}).lines() {
		if d := m.c.ledger.owed[line]; d != nil && d.at.After(written) {
			written = d.at
		}
	}
	due := written.Add(2 * redialTime)
	broken := func(w *cable) bool {
		return w.since.IsZero() || w.since.After(due) || w.stalledUntil.After(due)
	}
	return len(m.c.nodes) > 2 && (m.c.chain || slices.ContainsFunc(m.c.cables, broken))
}

func (m *census) isMoved(f file) bool {
	t, _ := parseText(f.content)
	return slices.ContainsFunc(t.lines(), func(line string) bool { return m.fate(line).moved })
}
