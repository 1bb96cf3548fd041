package replica

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"resonate/beneath"
	"resonate/control"
	"resonate/folder"
	"resonate/index"
	"resonate/members"
	"resonate/merkle"
)

// After a kill, a node must still know all that it has told its peers. A peer may act on a message at once, and a file
// that this node has deleted or moved would otherwise come back from there. So the node writes its new state to the log
// of intents before it sends any message. It uses write(2) without a sync, which outlives a kill. The next group commit
// puts the state into the index, and cuts the log.

// logging is the state of this write-ahead log. A node that meets no peer writes nothing to it.
type logging struct {
	begun    bool           // from then on, what the log has of a path is never older than what the index has
	unlogged []string       // paths of which more is known than the log has; some more than once
	bundles  []index.Intent // that the log lacks. They are older than what is known of unlogged
	seen     merkle.Hash    // what was last written of what the members have seen, as knowledge has it
	again    time.Time      // when it is tried again after an error
	err      error
}

// logMany is how many records are written at a time.
const logMany = 4096

// isNews notes that the state of path must be logged before the next message is sent.
func (l *logging) isNews(path string) {
	if n := len(l.unlogged); l.begun && (n == 0 || l.unlogged[n-1] != path) {
		l.unlogged = append(l.unlogged, path)
	}
}

// isNewBundle is isNews for the files of a bundle.
func (l *logging) isNewBundle(dir string, b *index.Bundle) {
	if l.begun {
		l.bundles = append(l.bundles, index.Intent{Path: dir, Bundle: b, More: true})
	}
}

// writeDown logs the new state, and then last. The loop calls it before it sends any message. If the write fails, the
// message is sent all the same, and a later call tries again.
func (r *Replica) writeDown(last ...index.Intent) error {
	l := &r.commit.log
	if !l.begun {
		l.begun = true
		for dir, b := range r.commit.unsaved {
			l.isNewBundle(dir, b)
		}
		l.unlogged = append(l.unlogged, r.paths.sorted(dirty)...)
		for _, c := range r.commit.writing {
			l.unlogged = append(l.unlogged, c.Path)
		}
	}
	if len(l.unlogged)+len(last) == 0 {
		return nil
	}
	if l.err != nil && time.Now().Before(l.again) {
		return l.err
	}
	if l.err = r.logKnown(last); l.err != nil {
		l.again = time.Now().Add(time.Second)
		r.log.Debug("if this node is killed now, it does not know what it has just told", "cause", l.err)
	}
	return l.err
}

// logKnown logs the state of the unlogged paths, and then last. After a kill either all of it counts, or none.
func (r *Replica) logKnown(last []index.Intent) error {
	if err := r.root.At("publish.intent"); err != nil {
		return err
	}
	l := &r.commit.log
	slices.Sort(l.unlogged)
	paths := slices.Compact(l.unlogged)
	for more, bundles := true, l.bundles; more; bundles = nil {
		n := min(len(paths), logMany)
		list := append(make([]index.Intent, 0, len(bundles)+n+len(last)), bundles...)
		for _, path := range paths[:n] {
			list = append(list, r.logged(path))
		}
		if paths = paths[n:]; len(paths) == 0 {
			list, more = append(list, last...), false
			list[len(list)-1].More = false
		}
		if err := r.intents.Append(list...); err != nil {
			return err
		}
	}
	l.bundles = nil
	if l.unlogged = l.unlogged[:0]; cap(l.unlogged) > logMany {
		l.unlogged = nil
	}
	return nil
}

// logged returns the log's record of path. It leaves out a long block list, which can be rebuilt from the file.
func (r *Replica) logged(path string) index.Intent {
	c := r.savePath(path)
	i := index.Intent{Path: path, Known: c.Record, KeepBlocks: c.KeepBlocks, More: true}
	if i.Known == nil {
		i.Known = new(index.Record)
	}
	if len(c.Blocks) <= maxIntentBlocks {
		i.Blocks = c.Blocks
	}
	return i
}

// writeDownSeen is writeDown, for a message that tells what the members have seen, too.
func (r *Replica) writeDownSeen() {
	seen := r.knowledge()
	if seen == r.commit.log.seen {
		_ = r.writeDown()
	} else if r.writeDown(index.Intent{Meta: r.meta(false)}) == nil {
		r.commit.log.seen = seen
	}
}

// takeUp loads the logged state. It returns for each such path the index of its last intent. After a loss of power the
// folder may be older than the log, so takeUp leaves the paths to takeUpProved.
func (r *Replica) takeUp(intents []index.Intent) map[string]int {
	l, told := &r.commit.log, make(map[string]int)
	var seen *index.Meta
	for n, i := range intents {
		switch {
		case i.Meta != nil:
			seen = i.Meta
		case i.Known == nil || folder.Allowed(i.Path) != nil:
			continue
		case r.unclean:
			l.unlogged = append(l.unlogged, i.Path) // the next start must not trust it either
		default:
			told[i.Path] = n
		}
		l.begun = true
	}
	unlogged := l.unlogged
	for n, i := range intents {
		if last, ok := told[i.Path]; ok && last == n {
			r.know(i)
		}
	}
	l.unlogged = unlogged // logging these again would hide the later intents from the next start
	if seen == nil {
		return told
	}
	for _, k := range seen.Members { // what others have seen is so, whatever this node has lost
		if !r.cluster.Forgotten(members.ID(k.Node)) {
			r.members[k.Node] = r.members[k.Node].Join(k.Seen)
			r.noteStamps(k.Seen)
		}
	}
	if r.unclean || len(r.seen) == 0 { // or the index was damaged: what is lost of it must not pass for deleted
		r.writeDownSeen()
	} else {
		r.seen = r.seen.Join(seen.Seen)
		r.horizon = r.horizon.Join(seen.Horizon)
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
	delete(r.branched, i.Path)
	switch {
	case now == nil:
		r.putEntry(i.Path, nil)
	case before == nil || before.Hash() != now.Hash():
		r.noteRecovered(i.Path, "", now)
	}
	r.loadPath(i.Path, *i.Known)
	switch {
	case i.KeepBlocks:
	case i.Blocks == nil && now.Live() && now.Kind == merkle.File:
		r.recordAt(i.Path).setBlocks(merkle.BlockList{})
	default:
		r.recordAt(i.Path).setBlocks(i.Blocks)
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
	r.record(i.Path).setHint(i.Hint)
	r.noteBefore(i.Path, mine, i.Entry)
	r.agreeUntold(i.Path, i.Entry)
	r.noteRecovered(i.Path, "", i.Entry)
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
		err = r.keep(i.Temp, i.Path)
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
				r.log.Info("taken back, as this node was killed before anybody knew of it", "path", i.Path, "by", "a script")
				continue
			}
			r.log.Debug("what a script has put stays", "path", i.Path, "cause", err)
		}
		left = append(left, i)
	}
	return left
}

// isUntoldPut tells whether i is a script's single put, over a file or nothing, and the last intent of its path. The
// node would have logged a later intent before it told a peer or the script.
func (r *Replica) isUntoldPut(i index.Intent, before, after []index.Intent) bool {
	if i.Entry == nil || i.Batch || folder.Allowed(i.Path) != nil || !strings.HasPrefix(i.Temp, folder.TmpDir+"/") ||
		!strings.HasSuffix(strings.TrimSuffix(i.Temp, folder.Partial), ofPut) {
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
		return r.keep(i.Path, i.Path)
	}
	displaced := i.Temp
	if _, err := r.root.Lstat(displaced); folder.Absent(err) {
		if displaced, err = r.lastKept(i.Path); err != nil {
			return err
		}
	}
	if hash, _, err := r.contentOf(displaced, nil); err != nil || hash != i.Old {
		return cmp.Or(err, errChangedHere)
	}
	if err := r.root.Exchange("recover.back", displaced, i.Path); err != nil || displaced != i.Temp {
		return err
	}
	r.keepOrLeave(i.Temp, i.Path)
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
