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

// The files of a git repository or a database, called a unit, must be applied in a safe order: a ref is corrupt without
// its objects. Package unitorder has that order, and describes it in inbox.go. This file enters the incoming versions
// into its Inbox, and gets their proofs. A proof is a peer's confirmation that it has announced everything that a
// version may depend on.

// unitOf returns the unit that orders the changes of path, and the role of path in it. A database without a journal
// needs no order, and belongs to no unit.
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
		// The database has yet to arrive, or its event comes after the event of its journal.
		case onDisk == 0:
			return exists(database) || bl.IsDatabase(database)
		}
		return onDisk == merkle.File && bl.hasDatabaseAt(database)
	})
}

// joinUnit adds the version, which was just queued, to the order of its unit, if it belongs to one. For a journal it
// also adds the queued versions of the database, which needed no order until now.
func (bl *backlog) joinUnit(in *incoming) {
	deletes := in.deletes()
	hasNoSender := len(in.announcers()) == 0 && !bl.waiting.Has(in.path, in.theirs)
	if in.order != nil || hasNoSender || in.theirs.IsDir() && !deletes {
		return
	}
	u, role := bl.unitOf(in.path)
	if deletes && u.Kind == appfiles.Git && role == appfiles.Other && bl.tree.Get(in.path).IsDir() {
		// A directory is deleted together with the last of its files.
		role = appfiles.Data
	}
	in.order = bl.inbox.Add(u, role.Rank(deletes), unitVersion{bl, in})
	if role == appfiles.Journal {
		for _, database := range bl.at(u.Root).incoming {
			bl.joinUnit(database)
		}
	}
}

// leaveUnit removes the version from the order of its unit, and tells the Inbox whether the tree now includes the
// version. If it does not, the versions that waited for it need a new confirmation that their peer has announced all
// that they depend on.
func (bl *backlog) leaveUnit(in *incoming) {
	if in.order != nil {
		mine := bl.tree.Get(in.path)
		in.order.Remove(mine == nil && !in.theirs.Live() || mine != nil && mine.Version.Vector.Covers(in.theirs.Version.Vector))
	}
}

// isEmptyLogOfAbsent reports whether the only queued version of path is a new, empty write-ahead log that waits for
// absent peers to confirm that they have announced all of the database's files. A program that only reads a database
// leaves such a log. It has no commits, so no program here needs to wait for it.
func (bl *backlog) isEmptyLogOfAbsent(path string, now time.Time) bool {
	queue := bl.at(path).incoming
	if _, isLog := appfiles.DatabaseOfLog(path); !isLog || len(queue) != 1 || bl.tree.Get(path).Live() {
		return false
	}
	in, present := queue[0], func(p *peer) bool { return bl.isConnected(p) && !p.Silence.Absent(now) }
	return in.order.Unproven() && in.theirs.Kind == merkle.File && in.theirs.Size == 0 && !slices.ContainsFunc(in.from, present)
}

// A unitVersion implements unitorder.Version for an incoming version.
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

// Obstacle follows the chain of paths that the version waits for, and returns the item of the version at its end, or
// nil.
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

// stays reports whether the version should be applied even though a later one is queued (see unitorder.Item.Stays). It
// should not if its content is missing or it would conflict. Nor should it if it has waited long for a program to close
// the file, because it would keep the later versions from being stored and passed on (receive_postponed.go).
func (v unitVersion) stays() bool {
	if !v.in.order.Stays() || v.in.missed() || v.bl.at(v.in.path).is(unpublished) || v.IsStuck() {
		return false
	}
	mine := v.bl.tree.Get(v.in.path)
	return mine == nil || v.in.theirs.Version.Vector.Covers(mine.Version.Vector)
}

// provableBy reports whether p can still be asked to confirm that it has announced all that the version depends on.
//
// p must be connected. It also does not count if an earlier confirmation has become invalid and p seems to have the
// same tree as this node. The data that the version needs was then dropped for that reason, and p sends a new root only
// after the versions that waited for the data are dropped too.
func (v unitVersion) provableBy(p *peer) bool {
	lostData := v.in.order.Invalidated() && p.NeedsComparison() && p.Root == v.bl.tree.Root().State
	return v.bl.peers[p.ID] == p && !lostData
}

// amendFacts adjusts t, the facts of the version, for the order in which the files of its repository or database must
// be applied.
func (v unitVersion) amendFacts(t *reconcile.Incoming) {
	bl, in := v.bl, v.in
	t.Early, t.Overtaken = in.order.Waits(), t.Overtaken && !v.stays()
	// Data that other versions need is never given up by itself, because they would corrupt the local copy.
	t.Sourceless = t.Sourceless && !in.order.Needed()
	switch {
	case in.order.Unproven():
		t.Orphaned = t.Orphaned || !slices.ContainsFunc(in.announcers(), v.provableBy)
	case in.order.Proven() && !in.theirs.Live():
		t.Orphaned = false
	}
	// The version inherits the failure of the one that it waits for. The chain can have two links: a journal may wait
	// for its database, and the database for the journal's content.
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

// A unitQuestion implements unitorder.Question. It sends barriers to the peers that have announced versions of a
// repository or database. Their answers confirm that they have announced all that those versions depend on.
type unitQuestion struct {
	bl   *backlog
	unit appfiles.Unit
	// asked has the barriers sent to each peer. A peer's list is nil until they are sent, or if none is needed.
	asked map[*peer][]*barriers.Barrier
}

func (bl *backlog) askAboutUnit(u appfiles.Unit) unitorder.Question {
	return unitQuestion{bl, u, make(map[*peer][]*barriers.Barrier)}
}

// Add picks a responsive peer to ask whether it has announced all that v depends on, and reports whether there is one.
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

// Poll sends the barriers that can be sent, and checks their answers. The question ends unanswered if a peer
// disconnects or stops responding.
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

// isAnsweredByDigest reports whether the digest in an announcement of p proves that this node knows all of p's versions
// of the database, which saves the barrier. The shortcut is not taken while p has not been sent everything, because a
// barrier also brings the acknowledgements on which hasUnseenJournal relies.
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

// A recordedFile is a path together with its record at one time.
type recordedFile struct {
	path string
	disk index.Disk
}

// hasDatabaseAt reports whether the file at path is an SQLite database. It caches the answer, because the loop asks at
// each step of a journal. It remembers the last database that it found, until that file's record changes.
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
