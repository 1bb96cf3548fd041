package intent

import (
	"resonate/internal/folder/index"
	"resonate/merkle"
)

// maxBlocks is the longest block list that an intent carries; a longer file is read again after a crash.
const maxBlocks = 1024

func ifShort(blocks merkle.BlockList) merkle.BlockList {
	if len(blocks) > maxBlocks {
		return nil
	}
	return blocks
}

// A Change is the new version of one path. Each step towards it is logged with these fields.
type Change struct {
	Path     string
	Entry    *merkle.Entry
	Blocks   merkle.BlockList // of Entry; nil: not known
	DirMTime int64            // of a directory; 0: not known
	Old      merkle.Hash      // the content that it replaces; zero: none
	CopyPath string           // the conflict copy for the displaced file; "": that goes to the history
}

func (c Change) step(temp string, disk index.Disk) index.Intent {
	return index.Intent{
		Path: c.Path, Entry: c.Entry, Blocks: ifShort(c.Blocks), Hint: c.DirMTime, Old: c.Old, Kept: c.CopyPath,
		Temp: temp, Disk: disk,
	}
}

// Put says that the file or symlink temp, which disk describes, is about to be renamed to the path or swapped with it.
func Put(c Change, temp string, disk index.Disk) index.Intent { return c.step(temp, disk) }

// Metadata says that the file or symlink at the path is about to get the metadata in goal. It displaces nothing.
func Metadata(c Change, goal index.Disk) index.Intent {
	c.CopyPath = ""
	return c.step("", goal)
}

// Dir says that a directory is about to be created, or to get other metadata.
func Dir(c Change) index.Intent { return c.step("", index.Disk{Kind: merkle.Dir}) }

// Delete says that a file or symlink is about to be moved to away. For an empty directory, away is "".
func Delete(c Change, away string) index.Intent { return c.step(away, index.Disk{}) }

// ClearFile says that a file or symlink is about to be moved to away, because a directory replaces it.
func ClearFile(c Change, away string) index.Intent { return c.step(away, index.Disk{}) }

// ClearDir says that an empty directory is about to be removed, because a file or symlink replaces it.
func ClearDir(c Change) index.Intent { return c.step("", index.Disk{}) }

// BatchPart says that a change is about to be made together with others. If a crash prevents that, it is made at the
// next start. temp and disk are as for Put, or zero. Its steps are logged too, when its turn comes.
func BatchPart(c Change, temp string, disk index.Disk) index.Intent {
	c.Old, c.CopyPath = merkle.Hash{}, ""
	i := c.step(temp, disk)
	i.Batch = true
	return i
}

// Void takes back the earlier intents of this node's versions with a stamp. path is one of theirs.
func Void(path string, stamp merkle.Stamp) index.Intent {
	return index.Intent{Path: path, Batch: true, Hint: int64(stamp)}
}

// VoidStamp returns the stamp of a Void.
func VoidStamp(i index.Intent) merkle.Stamp { return merkle.Stamp(i.Hint) }

// ImpliedDir says that a directory without an entry is about to be created, because a path in it has one.
func ImpliedDir(path string) index.Intent {
	return index.Intent{Path: path, Disk: index.Disk{Kind: merkle.Dir}}
}

// Writable says that a read-only directory, which disk describes, is about to be made writable for a moment.
func Writable(path string, e *merkle.Entry, disk index.Disk) index.Intent {
	return index.Intent{Path: path, Entry: e, Disk: disk}
}

// SetAside says that a user's change, which disk describes, is about to be moved to the conflict copy kept. The synced
// version e is then restored. If e is nil, the path is recorded as not being on this disk.
func SetAside(path, kept string, e *merkle.Entry, disk index.Disk) index.Intent {
	return index.Intent{Path: path, Entry: e, Disk: disk, Kept: kept}
}

// Evict says that the file which disk describes is about to be moved to away, checked and removed. absent is the path's
// record afterwards. Earlier releases name no away.
func Evict(path string, absent *index.Record, disk index.Disk, away string) index.Intent {
	return index.Intent{Path: path, Known: absent, KeepBlocks: true, Disk: disk, Temp: away}
}

// Move says that from, which disk describes, is about to be renamed with all below it. e is the entry at to. via is
// the temporary name for a change of case, or "".
func Move(from, to string, e *merkle.Entry, disk index.Disk, via string) index.Intent {
	return index.Intent{Path: to, From: from, Entry: e, Disk: disk, Temp: via}
}

// RemoveTree says that the directory which disk describes is about to be moved to away, in the history.
func RemoveTree(path string, tombstone *merkle.Entry, disk index.Disk, away string) index.Intent {
	return index.Intent{Path: path, Entry: tombstone, Disk: disk, Temp: away}
}

// AnnouncedMove says that a user's rename is about to be announced.
func AnnouncedMove(from, to string, e *merkle.Entry, disk index.Disk) index.Intent {
	return index.Intent{Path: to, From: from, Entry: e, Disk: disk, Published: true}
}

// Record holds a change that the index does not have yet.
func Record(c index.Change) index.Intent {
	if c.Record == nil {
		c.Record = new(index.Record)
	}
	return index.Intent{Path: c.Path, Known: c.Record, KeepBlocks: c.KeepBlocks, Blocks: ifShort(c.Blocks)}
}

// Seen holds the folder's meta record, which says what the members have seen.
func Seen(m *index.Meta) index.Intent { return index.Intent{Meta: m} }

// Bundle stands for one intent for each file of b in dir: a Put from the directory temp, or a Record if temp is "".
func Bundle(dir string, b *index.Bundle, temp string) index.Intent {
	return index.Intent{Path: dir, Bundle: b, Temp: temp}
}

// WithNext returns i so that it counts only if the next intent is in the log too.
func WithNext(i index.Intent) index.Intent {
	i.More = true
	return i
}
