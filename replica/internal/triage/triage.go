// Package triage decides whether a local change is a user's edit that may be published, or has to be held or undone. It
// changes nothing: the replica acts on the verdict, and a dry run lists it. Bursts are judged afterwards, by a
// reconcile.Guard.
package triage

import (
	"resonate/ignore"
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/catalog"
	"resonate/replica/internal/metadata"
	"resonate/replica/internal/oldfolder"
)

// A Verdict says what becomes of a change.
type Verdict uint8

// The verdicts.
const (
	Publish   Verdict = iota // it is an edit
	Nothing                  // the node only receives, and the path has its synced version
	Local                    // the node only receives: it is held
	Again                    // the last run held it as part of a burst, and it stays held
	Damaged                  // an earlier run has begun to replace it: the synced version is restored
	Debris                   // a crash has left the file empty or all zeros: the synced version is restored
	Repair                   // it comes from an old copy, and gets the synced metadata again
	Outdated                 // it comes from an old copy: the synced version, or its absence, is restored
	Unclear                  // it may come from an old copy: it is held for the user's decision
	OldState                 // the state is older than the folder: it is held until it is compared with a peer's version
	Evicted                  // the state is older than the folder: the missing file counts as not downloaded
	LocalCopy                // it is Local, and stays held as Unclear if the node begins to send
)

// A Change is a difference between a path on disk and its record.
type Change struct {
	Path   string
	Attrs  *merkle.Attributes // as found; nil: deleted
	Disk   index.Disk
	Blocks merkle.BlockList // nil: the file was not read
	Cause  reconcile.Cause

	Scan       bool // a scan has found it, not an event
	Judged     bool // the user has approved it, or it is known not to be part of a burst
	HeldBefore bool // the last run held a change of the path
	DirUnclear bool // its directory is held as Unclear or Outdated

	Derived bool // a program has based it on another file, whose content is held as Unclear or Outdated
}

// Rules has what the verdicts depend on.
type Rules struct {
	ReceiveOnly bool
	Burst       reconcile.Burst
	Catalog     *catalog.Catalog
	Metadata    *metadata.Rules
	Backups     *oldfolder.Guard
}

// Judge returns the verdict on a change.
func (r *Rules) Judge(c Change) Verdict {
	synced := r.Catalog.Tree.Get(c.Path)
	restored := r.afterBackup(c, synced)
	switch {
	case restored == oldfolder.RepairMetadata:
		return Repair
	case restored == oldfolder.Outdated:
		return Outdated
	case restored == oldfolder.Evicted:
		return Evicted
	case r.ReceiveOnly: // a peer's version must not wait for the user
	case restored == oldfolder.Forgotten:
		return OldState
	case restored == oldfolder.Unclear:
		return Unclear
	case c.Derived && (c.Attrs == nil && synced.Live() || reconcile.Destroys(synced, c.Attrs) || IsNewFile(synced, c.Attrs)):
		return Unclear
	}
	holdsBursts := !r.ReceiveOnly && r.Burst != reconcile.Burst{}
	if c.HeldBefore && holdsBursts && (c.Attrs == nil || reconcile.Destroys(synced, c.Attrs)) {
		return Again // by now such changes may be too few for a burst
	}
	if v := r.damage(c, synced); v != Publish || !r.ReceiveOnly || c.Cause == reconcile.Implied {
		return v
	}
	switch attrs := r.completed(c); {
	case !reconcile.Unseen(synced, r.Catalog.CurrentDisk(c.Path).Kind, attrs) && !differs(synced, attrs):
		return Nothing
	case restored != oldfolder.Edit:
		return LocalCopy
	}
	return Local
}

// completed returns the attributes of a change with the synced ones that this disk cannot store.
func (r *Rules) completed(c Change) *merkle.Attributes {
	return r.Metadata.Complete(c.Path, c.Attrs, &c.Disk)
}

func differs(synced *merkle.Entry, have *merkle.Attributes) bool {
	return reconcile.Publish(synced, have, reconcile.Author{}) != nil
}

// afterBackup judges a change that was found after the folder or the state was restored from a backup.
func (r *Rules) afterBackup(c Change, synced *merkle.Entry) oldfolder.Verdict {
	m := r.Backups.Mismatch
	// An event of a directory reveals its missing files, perhaps before the first scan does.
	scan := c.Scan || m.Kind == index.OldState && c.Attrs == nil && !r.Catalog.Scanned()
	if m.Kind == 0 || c.Cause != reconcile.Edited || !scan && !r.Backups.Restores(synced, c.Attrs, c.Disk) {
		return oldfolder.Edit
	}
	judgedBefore := c.HeldBefore && (m.Scanned || oldfolder.IsGuess(m))
	rec, have := r.Catalog.Record(c.Path), r.completed(c)
	restoring := synced.Live() && rec != nil && rec.Suspect
	switch {
	case judgedBefore && restoring && (c.Attrs == nil || c.Disk.MTime < m.Restored || isUnwanted(c, rec)):
		return oldfolder.Outdated // the last run had begun to restore it
	case judgedBefore && (c.Attrs == nil || !synced.Live() || Replaces(synced, c.Attrs)):
		return oldfolder.Unclear
	case m.Scanned && !c.HeldBefore, !differs(synced, have):
		return oldfolder.Edit
	}
	dir, _ := merkle.SplitPath(c.Path)
	d := r.Backups.Difference(c.Path, have, c.Disk)
	d.InUnclear = c.DirUnclear && !r.Catalog.Tree.Get(dir).IsDir()
	return oldfolder.Judge(m, d)
}

// Replaces reports whether have replaces the synced version by another content or kind.
func Replaces(synced *merkle.Entry, have *merkle.Attributes) bool {
	return have != nil && synced.Live() && (have.Kind != synced.Kind || reconcile.Destroys(synced, have))
}

// IsNewFile reports whether have is a file whose content is not the synced one.
func IsNewFile(synced *merkle.Entry, have *merkle.Attributes) bool {
	return have != nil && have.Kind == merkle.File && (!synced.Live() || Replaces(synced, have))
}

// Files on disk belong to the user, even after a crash. The synced version replaces one only if it is crash debris, or
// if an earlier run had begun to replace this very content: because a failed write-back or a check proved it damaged,
// the user asked for a revert, or it was changed under another node's lock.

// damage returns Debris or Damaged for a change that is not a user's work, and Publish for any other.
func (r *Rules) damage(c Change, synced *merkle.Entry) Verdict {
	rec := r.Catalog.Record(c.Path)
	switch {
	case rec == nil || !synced.Live() || c.Judged || c.Attrs != nil && !Replaces(synced, c.Attrs):
		return Publish
	case rec.Kind == merkle.File && synced.Size > 0 && r.Backups.Lineage.IsDebris(c.Disk, c.Blocks) && c.Attrs.MTime <= synced.MTime:
		return Debris
	case rec.Suspect && isUnwanted(c, rec):
		return Damaged
	}
	return Publish
}

// isUnwanted reports whether c is what a suspect record wants replaced. Without a fingerprint, that is a file whose
// content has changed although no program wrote to it: a failing disk changes neither size nor mtime.
func isUnwanted(c Change, rec *catalog.Record) bool {
	if unwanted := rec.Unwanted(); !unwanted.IsZero() {
		return unwanted == Fingerprint(c.Attrs)
	}
	return c.Scan && c.Disk.Kind == merkle.File && c.Disk.MTime == rec.MTime && c.Disk.Size == rec.Size &&
		(rec.Inode == 0 || rec.Inode == c.Disk.Inode)
}

// Fingerprint identifies what a change has left at its path, without its metadata. a is nil for a deletion. The result
// is never zero.
func Fingerprint(a *merkle.Attributes) merkle.Hash {
	var b []byte
	if a != nil {
		b = append(append(append(b, byte(a.Kind)), a.Content[:]...), a.Target...)
	}
	return merkle.HashBlock(b)
}

// FilesHere counts the synced files and links that this machine has selected. A burst is a share of those.
func FilesHere(tree *merkle.Tree, selection ignore.Selection) int {
	root := tree.Root()
	n := root.Files + root.Symlinks
	for _, dir := range selection.Marks() {
		parent, _ := merkle.SplitPath(dir)
		switch below, inherited := tree.Below(dir), dir == "" || selection.On(parent); {
		case inherited && !selection.On(dir):
			n -= below.Files + below.Symlinks
		case !inherited && selection.On(dir):
			n += below.Files + below.Symlinks
		}
	}
	return n
}

// A File identifies a file across renames. The deletion of one that has another name is no part of a burst.
type File struct {
	Inode       uint64
	Size, MTime int64
}

// FileOf returns the File that a record describes.
func FileOf(d index.Disk) File { return File{d.Inode, d.Size, d.MTime} }
