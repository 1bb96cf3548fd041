package replica

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/peers/replication"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file connects package replication to the incoming versions. A content is lost when every member has searched for
// it in vain (backlog_search.go). If the user accepts that, the last version that can be had replaces it.

const (
	causeLost  = "its content is lost: no member has it"
	remedyLost = "put the file back from a backup, or keep the last good version with: resonate lost accept"
	remedyGone = "put the file back from a backup, or delete it on all machines with: resonate lost accept"

	causeUnavailable = "no connected peer has its content"
	remedyNoUndo     = "connect a peer that has it, or keep what is on this disk with: resonate held approve PATH"
)

// remedyForUnavailable says how to get a content that no connected peer has. holders names the members that may have
// it, and outdated those that need an upgrade. They may have it too, and are not gone.
func remedyForUnavailable(holders, outdated []string) string {
	other := "remove a member that is gone for good: resonate peers forget"
	if len(outdated) > 0 {
		other = "upgrade resonate on " + strings.Join(outdated, ", ")
	}
	connect := "connect a peer that has it and does not ignore it"
	if len(holders) > 0 {
		connect = "connect this machine directly to " + strings.Join(holders, " or ")
	}
	return connect + ", or " + other + "; to give this version up, see: resonate lost"
}

// maxHolders is how many members a remedy names.
const maxHolders = 3

// holdersOf names members that are not connected and may have the content of a version, its author first. A peer that
// leaves the file out does not pass it on.
func (bl *backlog) holdersOf(in *incoming) (names []string) {
	origin := in.theirs.Version.Origin()
	for _, id := range bl.unasked(in) {
		switch {
		case bl.peers[id] != nil:
		case id == origin.Node:
			names = slices.Insert(names, 0, bl.sessions.MemberName(id))
		case bl.members[id].Of(origin.Node) >= origin.Stamp:
			names = append(names, bl.sessions.MemberName(id))
		}
	}
	return names[:min(len(names), maxHolders)]
}

// unasked returns the members that have not answered that they lack the content of a version.
func (bl *backlog) unasked(in *incoming) []merkle.NodeID {
	return slices.DeleteFunc(bl.otherMembers(), func(id merkle.NodeID) bool { return slices.Contains(in.want.Lacking(), id) })
}

// isLost reports whether no member has the content of a version, and only the user can end the wait for it.
func (bl *backlog) isLost(in *incoming) bool {
	endsByItself := bl.paths.undoes(in) || bl.hasNoSource(in) && (in.order == nil || !in.order.Needed())
	return !endsByItself && in.want.Local == "" && len(bl.unasked(in)) == 0
}

// reportMissing reports a version whose content cannot be fetched. It carries out the user's decision, if there is one.
func (bl *backlog) reportMissing(in *incoming) {
	if !slices.Contains(bl.at(in.path).incoming, in) {
		return
	}
	if bl.isOnlyDemanded(in) && (bl.at(in.path).demand.users == 0 || !bl.isLost(in)) {
		return // updateDownloads ends it, and leaves nothing to decide
	}
	if old, ok := bl.search.previous.known[in.path]; ok && in.own && in.earlier == nil && old.synced == in.theirs.Content {
		in.earlier = &incoming{path: in.path, theirs: old.entry}
	}
	switch in.reported = true; {
	case bl.paths.undoes(in):
		bl.problem(in.path, causeUnavailable, remedyNoUndo)
	case bl.search.lost.StateOf(in.path, in.theirs) == replication.Accepted:
		bl.abandonContent(in)
	case !in.own && len(in.from) == 0 && in.tries > triesToReport: // a local change has replaced it, and it is dropped now
	case bl.isLost(in):
		bl.search.lost.Note(in.path, in.theirs, replication.Lost)
		bl.problem(in.path, causeLost, bl.remedyForLost(in.path))
	default:
		bl.search.lost.Note(in.path, in.theirs, replication.Unavailable)
		bl.problem(in.path, causeUnavailable, remedyForUnavailable(bl.holdersOf(in), bl.sessions.Outdated.Members()))
	}
}

// hasLastGood reports whether a file is known to remain if the listed version of a path is given up.
func (bl *backlog) hasLastGood(path string) bool {
	if in := bl.at(path).first(); in != nil && in.earlier != nil {
		return in.earlier.theirs.Live()
	}
	synced := bl.tree.Get(path)
	return bl.catalog.LastDisk(path).Kind != 0 || synced.Live() && bl.search.lost.StateOf(path, synced) == ""
}

func (bl *backlog) remedyForLost(path string) string {
	if bl.hasLastGood(path) {
		return remedyLost
	}
	return remedyGone
}

// noteEarlier remembers a version that in replaces, if it is the latest such version that a peer can supply.
func (in *incoming) noteEarlier(old *incoming) {
	if old == nil || in.theirs.Kind != merkle.File || old.missed() || len(old.suppliers()) == 0 {
		return
	}
	if in.earlier == nil || old.theirs.Version.Vector.Covers(in.earlier.theirs.Version.Vector) {
		in.earlier = &incoming{path: old.path, theirs: old.theirs, from: old.suppliers(), aboveHorizon: old.aboveHorizon}
	}
}

// abandonContent has a version replaced by the last good one, which may have to be fetched first.
func (bl *backlog) abandonContent(in *incoming) {
	if old := in.earlier; old != nil && !in.own && !in.givenUp {
		old.receivedAt = time.Now()
		bl.putAhead(old)
	}
	if in.order != nil {
		bl.abandonDependents(in)
	}
	in.givenUp = true
	in.endPause()
	bl.resume(in.path)
}

// abandonDependents gives up the versions of the same repository or database that wait for their turn. Without the
// lost one, they would damage what is here.
func (bl *backlog) abandonDependents(in *incoming) {
	of, _ := bl.unitOf(in.path)
	for path, queue := range bl.paths.queues() {
		for _, other := range queue {
			if other == in || other.order == nil || !other.order.Waits() {
				continue
			}
			if u, _ := bl.unitOf(path); u == of {
				other.dependent = true
				bl.resume(path)
			}
		}
	}
}

// replaceSynced gives up the synced version of a path for a peer's earlier version. Without one it is deleted, and an
// older file that is still on the disk is published as a new one.
func (bl *backlog) replaceSynced(in *incoming) error {
	op, err := bl.begin(merkle.Token{})
	if err != nil {
		return err
	}
	var good *merkle.Entry
	if in.earlier != nil {
		good = in.earlier.theirs
	}
	op.commit(newVersion{path: in.path, entry: op.after(in.theirs, reconcile.Keep(good, in.theirs, op.by))})
	if good.Live() {
		bl.putAhead(bl.syncedVersion(in.path))
	} else {
		bl.dropDisk(in.path)
		bl.markForScan(in.path)
	}
	return nil
}

// forgetResolved is called when nothing is incoming, and a peer has the same tree. If all members have, no listed
// version can come back.
func (bl *backlog) forgetResolved() {
	if list := bl.search.lost.All(); len(list) > 0 && bl.catalog.Scanned() && bl.sessions.HasAllOfMembers() {
		for _, v := range list {
			bl.search.lost.Resolve(v.Path)
		}
	}
}

// isOver reports whether the listed version of a path is no longer awaited: it was put back while no daemon ran, or no
// member is left to announce it again.
func (bl *backlog) isOver(path string) bool {
	isBack := bl.search.lost.StateOf(path, bl.tree.Get(path)) != "" && bl.catalog.CurrentDisk(path).Kind == merkle.File
	return !bl.at(path).is(inbound|unpublished) && (isBack || len(bl.otherMembers()) == 0)
}

// lostAt returns an error if a lost content keeps a covered path from being synced.
func (bl *backlog) lostAt(covers func(string) bool) error {
	for _, v := range bl.search.lost.All() {
		if in := bl.at(v.Path).first(); covers(v.Path) && bl.staysLost(in) {
			return bl.lostError(in)
		}
	}
	return nil
}

// staysLost reports whether in, which may be nil, is reported as lost, and no news has ended its pause since.
func (bl *backlog) staysLost(in *incoming) bool {
	paused := in.awaitsSource() && !in.obstacle.until.IsZero() && in.want.Local == ""
	return paused && in.reported && bl.search.lost.StateOf(in.path, in.theirs) == replication.Lost
}

func (bl *backlog) lostError(in *incoming) error {
	return fmt.Errorf("%s: %w (%s)", in.path, control.ErrContentLost, bl.remedyForLost(in.path))
}

// awaitsSource reports whether in, which may be nil, has found no peer with its content.
func (in *incoming) awaitsSource() bool {
	return in != nil && in.obstacle.why == reconcile.ForSource && !in.content.Ready()
}

// isOnlyDemanded reports whether a download ends with the demand for it.
func (bl *backlog) isOnlyDemanded(in *incoming) bool {
	return in.own && bl.at(in.path).is(demanded) && !bl.staysWanted(in.path, in.theirs)
}

// A previous is an earlier version of a file that is not downloaded.
type previous struct {
	entry  *merkle.Entry
	synced merkle.Hash // the content for which it stands in
}

// previousVersions is the loop's state of these, by path.
type previousVersions struct {
	known map[string]previous
	read  map[string]bool // programs may have them open
}

// notePrevious remembers old, which a peer is likely to have, if it is an earlier version than synced.
func (bl *backlog) notePrevious(path string, old, synced *merkle.Entry) {
	isFile := func(e *merkle.Entry) bool { return e.Live() && e.Kind == merkle.File }
	if !bl.o.Lazy || !isFile(old) || !isFile(synced) || old.Content == synced.Content {
		return
	}
	if old.Version.Vector.Compare(synced.Version.Vector) == merkle.Before {
		bl.search.previous.known[path] = previous{old, synced.Content}
	}
}

// triesToReport is after how many failed fetches, or about five seconds, the status shows a problem.
const triesToReport = 9
