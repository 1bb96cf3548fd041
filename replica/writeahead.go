package replica

import (
	"cmp"
	"slices"
	"strings"

	"resonate/beneath"
	"resonate/control"
	"resonate/folder"
	"resonate/index"
	"resonate/members"
	"resonate/merkle"
	"resonate/replica/internal/fileapi"
)

// This file recovers, at the start, what an earlier run has written ahead (see package catalog).

// takeUp loads the logged state. It returns for each such path the index of its last intent. After a loss of power the
// folder may be older than the log, so takeUp leaves the paths to takeUpProved.
func (r *Replica) takeUp(intents []index.Intent) map[string]int {
	told, seen := r.catalog.Replay(intents, r.unclean, r.know)
	if seen == nil {
		return told
	}
	for _, k := range seen.Members { // what others have seen is so, whatever this node has lost
		if !r.cluster.Forgotten(members.ID(k.Node)) {
			r.members[k.Node] = r.members[k.Node].Join(k.Seen)
			r.catalog.NoteStamps(k.Seen)
		}
	}
	if r.unclean || len(r.catalog.Seen()) == 0 { // or the index was damaged: what is lost of it must not pass for deleted
		r.catalog.WriteAheadSeen(r.sessions.Knowledge())
	} else {
		r.catalog.AddSeen(seen.Seen)
		r.catalog.SetHorizon(r.catalog.Horizon().Join(seen.Horizon))
	}
	return told
}

// takeUpProved loads, after a loss of power, the newest logged state of each path that the disk bears out.
func (r *Replica) takeUpProved(intents []index.Intent) {
	done := make(map[string]bool)
	for _, i := range slices.Backward(intents) {
		if i.Known == nil || i.Known.Entry == nil || done[i.Path] || folder.Allowed(i.Path) != nil {
			continue
		}
		e, disk := i.Known.Entry, i.Known.Disk
		if mine := r.tree.Get(i.Path); mine != nil && !e.Version.Vector.Covers(mine.Version.Vector) {
			continue
		}
		info, err := r.root.Lstat(i.Path)
		absent := folder.Absent(err) && (disk.Kind == 0 || i.Known.Unwanted == new(change).fingerprint())
		disk.Inode = info.Inode // a restored backup has other ones
		if absent || err == nil && folder.SameDisk(disk, info) && holdsEntry(r, i.Path, info, e) {
			r.know(i)
			done[i.Path] = true
		}
	}
}

// know loads the logged state of one path.
func (r *Replica) know(i index.Intent) {
	before, now := r.tree.Get(i.Path), i.Known.Entry
	dropLink(r.linked, i.Path, before)
	r.bases.Untrack(i.Path)
	switch {
	case now == nil:
		r.catalog.PutEntry(i.Path, nil)
	case before == nil || before.Hash() != now.Hash():
		r.journal.Recovered(i.Path, "", now)
	}
	r.loadPath(i.Path, *i.Known)
	switch {
	case i.KeepBlocks:
	case i.Blocks == nil && now.Live() && now.Kind == merkle.File:
		r.catalog.Record(i.Path).SetBlocks(merkle.BlockList{})
	default:
		r.catalog.Record(i.Path).SetBlocks(i.Blocks)
	}
	r.touch(i.Path)
}

// recoverPublished handles the intent of a published change, as releases up to 291c22e4a154 wrote it. It makes the
// entry agreed again if info shows that the file is unchanged. Otherwise the file counts as any change made while no
// daemon ran. After a loss of power it does nothing, and the peers announce what they have.
func (r *Replica) recoverPublished(i index.Intent, info beneath.Info) {
	mine := r.tree.Get(i.Path)
	if r.unclean || !folder.SameDisk(i.Disk, info) || mine != nil && i.Entry.Version.Vector.Compare(mine.Version.Vector) != merkle.After {
		return
	}
	r.setDisk(i.Path, i.Disk, i.Blocks)
	r.catalog.EnsureRecord(i.Path).SetDirMTime(i.Hint)
	r.bases.NoteReplaced(i.Path, mine, i.Entry)
	r.agreeUntold(i.Path, i.Entry)
	r.journal.Recovered(i.Path, "", i.Entry)
}

// recoverLeft handles the temporary file of a swap that had ended, well or not, when the node was killed. It removes
// the file if it holds the incoming content. Otherwise the file was displaced, and goes to the history.
func (r *Replica) recoverLeft(i index.Intent) error {
	if !strings.HasPrefix(i.Temp, folder.TmpDir+"/") {
		return nil
	}
	info, err := r.root.Lstat(i.Temp)
	if err == nil && i.Disk.Inode != 0 && !changedSince(i.Disk, info) {
		err = r.root.Remove("recover.remove", i.Temp)
	} else if err == nil {
		err = r.temps.Archive(i.Temp, i.Path)
	}
	return folder.IgnoreMissing(err)
}

// undoPuts takes back the puts that a kill has interrupted, if neither the script nor a peer can know of them. Another
// node may have put something else there since, and the two would conflict. The old file returns to its path, and the
// put goes to the history. undoPuts returns the remaining intents.
func (r *Replica) undoPuts(intents []index.Intent) []index.Intent {
	moved := slices.ContainsFunc(intents, func(i index.Intent) bool { return i.From != "" })
	if r.unclean || moved || !r.folder.Marker.Folder.Shared {
		return intents
	}
	var left []index.Intent
	for n, i := range intents {
		if r.isUntoldPut(i, intents[:n], intents[n+1:]) {
			err := r.undoPut(i)
			if err == nil {
				r.log.Info("undid an upload that no peer had received before this node was killed", "path", i.Path, "by", "a script")
				continue
			}
			r.log.Debug("a script's upload is kept", "path", i.Path, "cause", err)
		}
		left = append(left, i)
	}
	return left
}

// isUntoldPut tells whether i is a script's single put, over a file or nothing, and the last intent of its path. The
// node would have logged a later intent before it told a peer or the script.
func (r *Replica) isUntoldPut(i index.Intent, before, after []index.Intent) bool {
	if i.Entry == nil || i.Batch || folder.Allowed(i.Path) != nil || !strings.HasPrefix(i.Temp, folder.TmpDir+"/") ||
		!strings.HasSuffix(strings.TrimSuffix(i.Temp, folder.Partial), fileapi.TempSuffix) {
		return false
	}
	mine, together := r.tree.Get(i.Path), false
	for _, other := range before {
		together = together || other.Batch && other.Entry != nil && other.Entry.Version.Stamp == i.Entry.Version.Stamp
		switch {
		case other.Path != i.Path || other.Batch:
		case other.Known != nil:
			mine = other.Known.Entry
		case other.Entry != nil:
			mine = other.Entry
		}
	}
	later := slices.ContainsFunc(after, func(other index.Intent) bool { return other.Path == i.Path })
	if together || later || mine != nil && i.Entry.Version.Vector.Compare(mine.Version.Vector) != merkle.After {
		return false
	}
	if !mine.Live() {
		return i.Old.IsZero()
	}
	return mine.Kind == merkle.File && mine.Content == i.Old
}

// undoPut undoes the swap of a file that an intent tells of, if it has happened and nobody has written there since.
func (r *Replica) undoPut(i index.Intent) error {
	info, err := r.root.Lstat(i.Path)
	if err != nil {
		return err
	}
	if changedSince(i.Disk, info) {
		return errChangedHere
	}
	if i.Old.IsZero() {
		return r.temps.Archive(i.Path, i.Path)
	}
	displaced := i.Temp
	if _, err := r.root.Lstat(displaced); folder.Absent(err) {
		if displaced, err = r.lastKept(i.Path); err != nil {
			return err
		}
	}
	if hash, _, err := r.folder.ContentOf(displaced, nil); err != nil || hash != i.Old {
		return cmp.Or(err, errChangedHere)
	}
	if err := r.root.Exchange("recover.back", displaced, i.Path); err != nil || displaced != i.Temp {
		return err
	}
	r.temps.ArchiveOrRetry(i.Temp, i.Path)
	return nil
}

// lastKept finds the file in the history that was last displaced from path.
func (r *Replica) lastKept(path string) (string, error) {
	var last control.Kept
	err := r.folder.Kept(path, func(k control.Kept) error {
		if k.Path == path && k.Time.After(last.Time) {
			last = k
		}
		return nil
	})
	return last.File, err
}
