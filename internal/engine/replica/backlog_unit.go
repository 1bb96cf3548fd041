package replica

import (
	"slices"
	"time"

	"resonate/internal/engine/peers/barriers"
	"resonate/internal/engine/peers/unitorder"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/locking"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file connects unitorder.Inbox to the incoming versions.

// unitOf returns the unit in which the changes of a path are ordered. A database without a journal needs no order.
func (bl *backlog) unitOf(path string) (appfiles.Unit, appfiles.Role) {
	exists := func(path string) bool {
		return bl.tree.Get(path).Live() || bl.at(path).is(inbound|changedHere|beingRead)
	}
	return appfiles.Of(path, func(database string) bool {
		onDisk := bl.catalog.CurrentDisk(database).Kind
		switch {
		case bl.inbox.Has(appfiles.Unit{Root: database, Kind: appfiles.SQLite}):
			return true
		case database == path && !(bl.tree.Get(path).Live() && slices.ContainsFunc(appfiles.Journals(path), exists)):
			return false
		case onDisk == 0: // it is yet to arrive, or its event comes after that of its journal
			return exists(database) || bl.IsDatabase(database)
		}
		return onDisk == merkle.File && bl.hasDatabaseAt(database)
	})
}

// joinUnit gives a version that was just queued its place in the order of its unit, if it has one.
func (bl *backlog) joinUnit(in *incoming) {
	deletes := in.deletes()
	hasNoSender := len(in.announcers()) == 0 && !bl.waiting.Has(in.path, in.theirs)
	if in.order != nil || hasNoSender || in.theirs.IsDir() && !deletes {
		return
	}
	u, role := bl.unitOf(in.path)
	if deletes && u.Kind == appfiles.Git && role == appfiles.Other && bl.tree.Get(in.path).IsDir() {
		role = appfiles.Data // it goes with the last of its files
	}
	in.order = bl.inbox.Add(u, role.Rank(deletes), unitVersion{bl, in})
	if role == appfiles.Journal {
		for _, database := range bl.at(u.Root).incoming {
			bl.joinUnit(database)
		}
	}
}

// leaveUnit is called when a version leaves its queue.
func (bl *backlog) leaveUnit(in *incoming) {
	if in.order != nil {
		mine := bl.tree.Get(in.path)
		in.order.Remove(mine == nil && !in.theirs.Live() || mine != nil && mine.Version.Vector.Covers(in.theirs.Version.Vector))
	}
}

// isEmptyLogOfAbsent reports whether the queue of path has just a new, empty write-ahead log, whose proof only absent
// peers can give. A reader leaves such a log. It has no commits, so no program needs to wait for it.
func (bl *backlog) isEmptyLogOfAbsent(path string, now time.Time) bool {
	queue := bl.at(path).incoming
	if _, isLog := appfiles.DatabaseOfLog(path); !isLog || len(queue) != 1 || bl.tree.Get(path).Live() {
		return false
	}
	in, present := queue[0], func(p *peer) bool { return bl.isConnected(p) && !p.Silence.Absent(now) }
	return in.order.Unproven() && in.theirs.Kind == merkle.File && in.theirs.Size == 0 && !slices.ContainsFunc(in.from, present)
}

// A unitVersion is an incoming version as package unitorder needs it.
type unitVersion struct {
	bl *backlog
	in *incoming
}

func (v unitVersion) Path() string  { return v.in.path }
func (v unitVersion) Resume()       { v.bl.paths.mark(v.in.path, runnable) }
func (v unitVersion) IsStuck() bool { return v.bl.isWaiting(v.in.path) }

func (v unitVersion) AwaitsContent() bool {
	return !v.in.content.Ready() && !v.bl.at(v.in.path).is(unpublished)
}

func (v unitVersion) Obstacle() *unitorder.Item {
	const longestChain = 16 // a version may also wait for its own path
	in := v.bl.at(v.in.path).first()
	for n := 0; in != nil && in.obstacle.path != "" && n < longestChain; n++ {
		in = v.bl.at(in.obstacle.path).first()
	}
	if in == nil || in == v.in {
		return nil
	}
	return in.order
}

// stays is Item.Stays for a version that can be had, and that makes no conflict. One that has long waited for a program
// gives way, or the later ones could not be stored and passed on.
func (v unitVersion) stays() bool {
	if !v.in.order.Stays() || v.in.missed() || v.bl.at(v.in.path).is(unpublished) || v.IsStuck() {
		return false
	}
	mine := v.bl.tree.Get(v.in.path)
	return mine == nil || v.in.theirs.Version.Vector.Covers(mine.Version.Vector)
}

// provableBy reports whether a peer can be asked for the version's proof. Data is dropped if its peer seems to have the
// same tree. That peer sends a new root only when the versions that waited for the data are dropped too.
func (v unitVersion) provableBy(p *peer) bool {
	lostData := v.in.order.Invalidated() && p.NeedsComparison() && p.Root == v.bl.tree.Root().State
	return v.bl.peers[p.ID] == p && !lostData
}

// amend adds to the facts of a version what follows from the order of its unit.
func (v unitVersion) amend(t *reconcile.Incoming) {
	bl, in := v.bl, v.in
	t.Early, t.Overtaken = in.order.Waits(), t.Overtaken && !v.stays()
	t.Sourceless = t.Sourceless && !in.order.Needed() // giving it up would let the rest damage what is here
	switch {
	case in.order.Unproven():
		t.Orphaned = t.Orphaned || !slices.ContainsFunc(in.announcers(), v.provableBy)
	case in.order.Proven() && !in.theirs.Live():
		t.Orphaned = false
	}
	// It is as stuck as what it waits for. A journal may wait for its database, and that for the journal's content.
	for range 2 {
		first, waits := in.order.Awaited().(unitVersion)
		if !waits {
			return
		}
		in = first.in
		reported := bl.at(in.path).is(troubled | onHold)
		t.After, t.Failed, t.Reported = in.path, t.Failed || reported || in.missed() && !in.inProgress(), t.Reported || reported
	}
}

// A unitQuestion is a unitorder.Question that is asked with barriers.
type unitQuestion struct {
	bl    *backlog
	unit  appfiles.Unit
	asked map[*peer][]*barriers.Barrier
}

func (bl *backlog) askAboutUnit(u appfiles.Unit) unitorder.Question {
	return unitQuestion{bl, u, make(map[*peer][]*barriers.Barrier)}
}

func (q unitQuestion) Add(v unitorder.Version) bool {
	peers := v.(unitVersion).in.announcers()
	i := slices.IndexFunc(peers, q.responds)
	if i >= 0 {
		q.asked[peers[i]] = nil
	}
	return i >= 0
}

func (q unitQuestion) responds(p *peer) bool {
	return q.bl.peers[p.ID] == p && !p.Silence.Absent(time.Now())
}

func (q unitQuestion) Poll() (ended, answered bool) {
	answered = true
	for p := range q.asked {
		switch {
		case q.asked[p] != nil:
		case !q.responds(p):
			return true, false
		case !q.bl.sessions.HasAskedAll(p):
			p.Silence.Asked(time.Now())
			answered = false
		case !q.isAnsweredByDigest(p):
			q.asked[p] = q.send(p)
		}
		for _, b := range q.asked[p] {
			if b.Passed() && len(b.Answered()) == 0 {
				return true, false
			}
			answered = answered && b.Passed()
		}
	}
	return answered, answered
}

func (q unitQuestion) send(p *peer) (sent []*barriers.Barrier) {
	if q.unit.Kind == appfiles.Git {
		return append(sent, q.bl.barriers.AskAbout(p, locking.Scope{Kind: locking.Tree, Path: q.unit.Root}))
	}
	for _, path := range unitorder.FilesOf(q.unit) {
		sent = append(sent, q.bl.barriers.AskAbout(p, onePath(path)))
	}
	return sent
}

// isAnsweredByDigest reports whether an announcement of p shows that this node knows all its versions of a database.
// A barrier also brings the acknowledgements that are due, which hasUnseenJournal goes by.
func (q unitQuestion) isAnsweredByDigest(p *peer) bool {
	if q.unit.Kind != appfiles.SQLite || p.HasUnsent() {
		return false
	}
	known := unitorder.Digest(q.unit, q.bl.lastHeardOf)
	return slices.ContainsFunc(unitorder.FilesOf(q.unit), func(path string) bool {
		last := q.bl.at(path).last()
		return last != nil && len(last.from) == 1 && last.from[0] == p && last.database == known
	})
}

// lastHeardOf returns the last queued version of a path, or else the synced one, which may be nil.
func (bl *backlog) lastHeardOf(path string) *merkle.Entry {
	if last := bl.at(path).last(); last != nil {
		return last.theirs
	}
	return bl.tree.Get(path)
}

// A recordedFile is one state of a file, as its record has it.
type recordedFile struct {
	path string
	disk index.Disk
}

// hasDatabaseAt is IsDatabase for the loop, which asks at each step of a journal. The last database that was found
// stays one until its record changes.
func (bl *backlog) hasDatabaseAt(path string) bool {
	file := recordedFile{path, bl.catalog.CurrentDisk(path)}
	if file == bl.lastDatabase && file.disk.Kind == merkle.File && !bl.at(path).is(onHold) {
		return true
	}
	if !bl.IsDatabase(path) {
		return false
	}
	bl.lastDatabase = file
	return true
}

// databaseOf returns the database on this disk whose journal or shared memory is at path, or "".
func (bl *backlog) databaseOf(path string) string {
	u, _ := appfiles.Of(path, func(database string) bool { return database != path && bl.hasDatabaseAt(database) })
	if u.Kind != appfiles.SQLite {
		return ""
	}
	return u.Root
}
