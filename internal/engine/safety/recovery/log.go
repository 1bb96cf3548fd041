package recovery

import (
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/network/members"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A node logs the new state of a path before a message reveals it (see package catalog). This file loads that state, so
// that the node knows all that it has told its peers. recovery.go describes the whole.

// replay loads the states of paths that were logged since the last commit of the index. For each path that has any, it
// returns the position of the last one in intents. After a power loss the folder may be older than the log, so replay
// leaves the paths to replayProved.
func (r *run) replay(intents []index.Intent) map[string]int {
	announced, seen := r.Catalog.Replay(intents, r.Unclean, r.loadLogged)
	if seen == nil {
		return announced
	}
	for _, k := range seen.Members { // this stays true, whatever this node has lost
		if !r.Sessions.Members().Forgotten(members.ID(k.Node)) {
			r.Sessions.SeenByMembers()[k.Node] = r.Sessions.SeenByMembers()[k.Node].Join(k.Seen)
			r.Catalog.NoteStamps(k.Seen)
		}
	}
	if r.Unclean || len(r.Catalog.Seen()) == 0 { // an empty index was damaged, and what it lost must not look deleted
		r.Catalog.WriteAheadSeen(r.Sessions.Knowledge())
	} else {
		r.Catalog.AddSeen(seen.Seen)
		r.Catalog.SetHorizon(r.Catalog.Horizon().Join(seen.Horizon))
	}
	return announced
}

// loadLogged loads the logged state of one path.
func (r *run) loadLogged(i index.Intent) {
	before, now := r.tree.Get(i.Path), i.Known.Entry
	if now != nil && !reconcile.IsNotePath(i.Path) && (before == nil || before.Hash() != now.Hash()) {
		r.Journal.Recovered(i.Path, "", now)
	}
	r.Records.Load(i.Path, *i.Known)
	switch {
	case i.KeepBlocks:
	case i.Blocks == nil && now.Live() && now.Kind == merkle.File:
		r.Catalog.EnsureRecord(i.Path).SetBlocks(merkle.BlockList{})
	default:
		r.Catalog.EnsureRecord(i.Path).SetBlocks(i.Blocks)
	}
	r.Catalog.RecordChanged(i.Path)
}

// recoverPublished handles the intent of a published change, as releases up to 0.1 wrote it. It restores the
// entry if info shows that the file is unchanged. Otherwise the file counts as any change made while no daemon ran.
// After a loss of power it does nothing, and the peers announce what they have.
func (r *run) recoverPublished(i index.Intent, info safefs.Info) {
	mine := r.tree.Get(i.Path)
	if r.Unclean || !folder.SameDisk(i.Disk, info) || mine != nil && i.Entry.Version.Vector.Compare(mine.Version.Vector) != merkle.After {
		return
	}
	r.Records.SetDisk(i.Path, i.Disk, i.Blocks)
	r.Catalog.EnsureRecord(i.Path).SetDirMTime(i.Hint)
	r.Records.Published(i.Path, i.Entry)
	r.Journal.Recovered(i.Path, "", i.Entry)
}
