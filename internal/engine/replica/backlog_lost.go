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

// This file reports the versions whose content cannot be fetched, and carries out the user's decision about them. It is
// the last stage of the procedure that backlog_sources.go describes. The list of these versions (replication.LostList)
// survives a restart, and gives each a state:
//
//   - Unavailable: no connected peer has the content, but some member has not answered.
//   - Lost: every member has searched for the content in vain.
//   - Accepted: the user has given the version up. The last version whose content exists replaces it. If there is
//     none, the file is deleted.
//
// A version leaves the list when it is applied or replaced.

const (
	causeLost  = "its content is lost: no member has it"
	remedyLost = "put the file back from a backup, or keep the last good version with: resonate lost accept"
	remedyGone = "put the file back from a backup, or delete it on all machines with: resonate lost accept"

	causeUnavailable = "no connected peer has its content"
	remedyNoUndo     = "connect a peer that has it, or keep what is on this disk with: resonate held approve PATH"
)

// remedyForUnavailable returns the advice for a content that no connected peer has. holders names the members that may
// have it. outdated names those that cannot connect until they are upgraded. If there are any, the advice is to upgrade
// them, and not to remove a member.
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

// maxHolders is how many members the advice about a missing content names as places to get it.
const maxHolders = 3

// holdersOf names the members that are not connected and may have the content of the version, beginning with its
// author. The user has to connect to one directly, because a peer in between does not pass on a file that it does not
// store.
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

// reportMissing lists the version as unavailable or lost, and shows the problem in the status. If the user has already
// accepted the loss, it gives the version up instead.
func (bl *backlog) reportMissing(in *incoming) {
	if !slices.Contains(bl.at(in.path).incoming, in) {
		return
	}
	if bl.isOnlyDemanded(in) && (bl.at(in.path).demand.users == 0 || !bl.isLost(in)) {
		// updateDownloads cancels this download, so the user has nothing to decide.
		return
	}
	if old, ok := bl.search.previous.known[in.path]; ok && in.own && in.earlier == nil && old.synced == in.theirs.Content {
		in.earlier = &incoming{path: in.path, theirs: old.entry}
	}
	switch in.reported = true; {
	case bl.paths.undoes(in):
		bl.problem(in.path, causeUnavailable, remedyNoUndo)
	case bl.search.lost.StateOf(in.path, in.theirs) == replication.Accepted:
		bl.abandonContent(in)
	// A local change has replaced the version, which is about to be dropped.
	case !in.own && len(in.from) == 0 && in.tries > triesToReport:
	case bl.isLost(in):
		bl.search.lost.Note(in.path, in.theirs, replication.Lost)
		bl.problem(in.path, causeLost, bl.remedyForLost(in.path))
	default:
		bl.search.lost.Note(in.path, in.theirs, replication.Unavailable)
		bl.problem(in.path, causeUnavailable, remedyForUnavailable(bl.holdersOf(in), bl.sessions.Outdated.Members()))
	}
}

// hasLastGood reports whether an earlier file is known to remain at path if the missing version is given up.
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

// noteEarlier records old, a version that this version supersedes, as the fallback in case the content of this version
// is lost. It keeps only the latest version that a peer has offered to supply. old may be nil.
func (in *incoming) noteEarlier(old *incoming) {
	if old == nil || in.theirs.Kind != merkle.File || old.missed() || len(old.suppliers()) == 0 {
		return
	}
	if in.earlier == nil || old.theirs.Version.Vector.Covers(in.earlier.theirs.Version.Vector) {
		in.earlier = &incoming{path: old.path, theirs: old.theirs, from: old.suppliers(), aboveHorizon: old.aboveHorizon}
	}
}

// abandonContent gives a version up, after the user has accepted the loss of its content. If a peer has a fallback
// version, that is queued first, so that it is on disk when the receiver publishes the local file again
// (republishLocal).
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

// abandonDependents gives up the waiting versions that belong to the same repository or database as a lost version.
// Applied without it, they would corrupt the local copy.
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

// replaceSynced gives up in, a synced version whose content is lost. It publishes the fallback version again, and
// queues its download. Without a fallback it publishes a deletion, and the next scan treats any older file that is
// still on disk as new.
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

// forgetResolved empties the list of missing contents once this node has all that the members have, because no member
// can then announce a listed version again. The caller has checked that no version is queued.
func (bl *backlog) forgetResolved() {
	if list := bl.search.lost.All(); len(list) > 0 && bl.catalog.Scanned() && bl.sessions.HasAllOfMembers() {
		for _, v := range list {
			bl.search.lost.Resolve(v.Path)
		}
	}
}

// isOver reports whether path no longer belongs in the list of missing contents. That is so if no work is pending
// there, and either the file was put back while the daemon was stopped, or no other member is left to announce the
// version again.
func (bl *backlog) isOver(path string) bool {
	isBack := bl.search.lost.StateOf(path, bl.tree.Get(path)) != "" && bl.catalog.CurrentDisk(path).Kind == merkle.File
	return !bl.at(path).is(inbound|unpublished) && (isBack || len(bl.otherMembers()) == 0)
}

// lostAt returns an error if a path that covers selects cannot be synced because no member has its content.
func (bl *backlog) lostAt(covers func(string) bool) error {
	for _, v := range bl.search.lost.All() {
		if in := bl.at(v.Path).first(); covers(v.Path) && bl.staysLost(in) {
			return bl.lostError(in)
		}
	}
	return nil
}

// staysLost reports whether the version is reported as lost, and nothing has happened since that would justify a retry.
// in may be nil.
func (bl *backlog) staysLost(in *incoming) bool {
	paused := in.awaitsSource() && !in.obstacle.until.IsZero() && in.want.Local == ""
	return paused && in.reported && bl.search.lost.StateOf(in.path, in.theirs) == replication.Lost
}

func (bl *backlog) lostError(in *incoming) error {
	return fmt.Errorf("%s: %w (%s)", in.path, control.ErrContentLost, bl.remedyForLost(in.path))
}

// awaitsSource reports whether the last fetch of the version has found no peer with its content. in may be nil.
func (in *incoming) awaitsSource() bool {
	return in != nil && in.obstacle.why == reconcile.ForSource && !in.content.Ready()
}

// isOnlyDemanded reports whether a lazy node downloads in only because a program, a peer or read-ahead has asked for
// the file (mountview_demands.go). The download is canceled when that request ends.
func (bl *backlog) isOnlyDemanded(in *incoming) bool {
	return in.own && bl.at(in.path).is(demanded) && !bl.staysWanted(in.path, in.theirs)
}

// A previous is an earlier version of a file that a lazy node has not downloaded. Programs get it instead of the synced
// version while no peer can supply that (mountview_previous.go).
type previous struct {
	entry *merkle.Entry
	// synced is the content of the synced version that entry substitutes for.
	synced merkle.Hash
}

// previousVersions remembers, by path, the earlier versions of files that a lazy node has not downloaded. The mount
// shows one while no peer can supply the synced version. Only the loop uses it.
type previousVersions struct {
	known map[string]previous
	// read has the paths at which a program may have the earlier version open, in place of the synced one.
	read map[string]bool
}

// notePrevious records old as the version that the mount shows at path while no peer can supply synced. It does so only
// if this node is lazy, and old is an ancestor of synced with another content. The caller knows that a peer is likely
// to have the content of old.
func (bl *backlog) notePrevious(path string, old, synced *merkle.Entry) {
	isFile := func(e *merkle.Entry) bool { return e.Live() && e.Kind == merkle.File }
	if !bl.o.Lazy || !isFile(old) || !isFile(synced) || old.Content == synced.Content {
		return
	}
	if old.Version.Vector.Compare(synced.Version.Vector) == merkle.Before {
		bl.search.previous.known[path] = previous{old, synced.Content}
	}
}

// triesToReport is how many fetches of a version may fail before the status shows a problem. They take about five
// seconds.
const triesToReport = 9
