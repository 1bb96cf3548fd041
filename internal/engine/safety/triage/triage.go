// Package triage decides whether a local change is a user's edit that may be published, or has to be held or undone. It
// changes nothing: the replica acts on the verdict, and a dry run lists it.
//
// A hold that the last run has stored continues if it still applies. Otherwise judgeNew asks the guards in this order:
// a restored backup (backupguard), a missing disk (capacity), damage, a held file of the same repository or database
// (hold.Units), missing evidence of a change (ctimecheck), and the receive-only mode. Bursts are judged afterwards, by
// a reconcile.Guard.
//
// Moves finds the deletions and rewrites that are only parts of renames, and so no burst.
package triage

import (
	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/disk/metadata"
	"resonate/internal/engine/safety/backupguard"
	"resonate/internal/engine/safety/capacity"
	"resonate/internal/engine/safety/ctimecheck"
	"resonate/internal/engine/safety/hold"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder/ignore"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// A Verdict says what becomes of a change.
type Verdict struct {
	Do   Action
	Hold hold.Hold // set for Withhold. Its Since is 0 if the hold is new
}

// An Action is the kind of a Verdict.
type Action uint8

// The actions.
const (
	Publish  Action = iota // the change is a user's edit
	Nothing                // the node only receives, and the path has its synced version
	Withhold               // the change is held, and perhaps undone
	Repair                 // the file comes from a backup, and gets the synced metadata back
	Evict                  // the state is older than the folder: the missing file counts as not downloaded
	Record                 // the file equals an unselected version: it counts as downloaded, with the synced metadata
	SetAside               // the file has the name of a different unselected version, and becomes a conflict copy
	Clash                  // the file is reported, and left alone: see catalog.Clash
)

func withhold(reason index.HoldReason) Verdict { return Verdict{Withhold, hold.Hold{Reason: reason}} }

func undo(reason index.HoldReason) Verdict {
	return Verdict{Withhold, hold.Hold{Reason: reason, Reverting: true}}
}

// A Change is a difference between a path on disk and its record.
type Change struct {
	Path   string
	Attrs  *merkle.Attributes // as found; nil: deleted
	Disk   index.Disk
	Blocks merkle.BlockList // nil: the file was not read
	Cause  reconcile.Cause

	Trigger    changecheck.Trigger
	Judged     bool // the user has approved it, or it is known not to be part of a burst
	DirUnclear bool // its directory is held because it may come from a backup

	Before hold.Hold // what the last run has stored for the path
}

// Rules has what the verdicts depend on.
type Rules struct {
	ReceiveOnly bool
	Burst       reconcile.Burst
	Catalog     *catalog.Catalog
	Metadata    *metadata.Rules
	Backups     *backupguard.Guard
	Units       *hold.Units
	Capacity    *capacity.Guard
	CtimeCheck  *ctimecheck.Guard
}

// Judge returns the verdict on a change.
func (r *Rules) Judge(c Change) Verdict {
	if c.Attrs != nil && r.Catalog.Clash(c.Path) != "" {
		return Verdict{Do: Clash}
	}
	synced := r.Catalog.Tree.Get(c.Path)
	leftOut := c.Attrs != nil && r.Catalog.IsLeftOut(c.Path)
	if leftOut && !Replaces(synced, c.Attrs) {
		return Verdict{Do: Record}
	}
	if h, ok := r.resumed(c, synced); ok {
		return Verdict{Withhold, h}
	}
	v := r.judgeNew(c, synced)
	if v.Do == Publish && r.TakesName(c) {
		v.Do = SetAside
	}
	if v.Hold.Reason == c.Before.Reason {
		v.Hold.Since = c.Before.Since
	}
	return v
}

// TakesName reports whether a change would replace a synced version that this machine does not store, and so its user
// has not seen. A file manager's own files are exempt, because it would write them again and again.
func (r *Rules) TakesName(c Change) bool {
	if !r.Catalog.IsLeftOut(c.Path) {
		return false
	}
	synced := r.Catalog.Tree.Get(c.Path)
	return Replaces(synced, c.Attrs) && !reconcile.IsDesktopFile(c.Path)
}

// resumed returns the hold that the last run has stored for the path, and whether it still applies. A hold that any
// peer's version ends is not resumed, except during a revert: it is judged again with each change.
func (r *Rules) resumed(c Change, synced *merkle.Entry) (h hold.Hold, ok bool) {
	h = c.Before
	if h.Reason == 0 || c.Cause != reconcile.Edited {
		return h, false
	}
	if h.Reverting {
		// If the revert was completed, recovery has cleared Suspect in the record.
		rec := r.Catalog.Record(c.Path)
		if rec == nil || !rec.Suspect || !synced.Live() || c.Judged {
			return h, false
		}
		if isUnwanted(c, rec) {
			return h, differs(synced, r.completed(c))
		}
		if !h.Is(hold.OldCopy) {
			return h, false
		}
		h.Reverting = c.Attrs == nil // if the file exists, a user has edited the old copy
	}
	switch {
	case !changesContent(synced, c.Attrs):
		return h, false
	case h.Reason == index.HeldUnsent, h.Is(hold.OtherDisk):
		return h, !r.ReceiveOnly
	case h.Is(hold.Burst):
		return h, !r.ReceiveOnly && r.Burst != reconcile.Burst{}
	case h.Is(hold.OldCopy) && r.ReceiveOnly:
		h.Reason = index.HeldLocalCopy
	case h.Reason == index.HeldLocalCopy:
		h.Reason = index.HeldOldCopy
	}
	return h, h.Is(hold.OldCopy)
}

// judgeNew returns the verdict on a change to which no hold of the last run applies.
func (r *Rules) judgeNew(c Change, synced *merkle.Entry) Verdict {
	restored := r.afterBackup(c, synced)
	switch {
	case restored == backupguard.RepairMetadata:
		return Verdict{Do: Repair}
	case restored == backupguard.Outdated:
		return undo(index.HeldOldCopy)
	case restored == backupguard.Evicted:
		return Verdict{Do: Evict}
	case r.ReceiveOnly: // a peer's version must not wait for the user
	case r.mayBeOnMissingDisk(c, synced):
		return withhold(index.HeldResized)
	case restored == backupguard.Forgotten:
		return withhold(index.HeldOldState)
	case restored == backupguard.Unclear:
		return withhold(index.HeldOldCopy)
	case r.Catalog.WasLeftUnsent(c.Path) && c.Cause == reconcile.Edited && !c.Judged && changesContent(synced, c.Attrs):
		return withhold(index.HeldUnsent)
	}
	if reason := r.damage(c, synced); reason != 0 {
		return undo(reason)
	}
	if h := r.Joins(c); h.Reason != 0 {
		return Verdict{Withhold, h}
	}
	if r.lacksEvidence(c, synced) {
		return withhold(index.HeldWithoutEvidence)
	}
	if !r.ReceiveOnly || c.Cause == reconcile.Implied {
		return Verdict{Do: Publish}
	}
	switch attrs := r.completed(c); {
	case !reconcile.Unseen(synced, r.Catalog.CurrentDisk(c.Path).Kind, attrs) && !differs(synced, attrs):
		return Verdict{Do: Nothing}
	case restored != backupguard.Edit:
		return withhold(index.HeldLocalCopy)
	}
	return withhold(index.HeldLocal)
}

// mayBeOnMissingDisk reports whether a scan has found a synced path missing from a file system that has changed its
// size.
func (r *Rules) mayBeOnMissingDisk(c Change, synced *merkle.Entry) bool {
	return c.Attrs == nil && c.Trigger == changecheck.ByScan && synced.Live() && !c.Judged && r.Capacity.Resized()
}

// lacksEvidence reports whether a scan has found a change that no program seems to have made (see package ctimecheck).
// A change that the last run has held for another reason is exempt, because its ctime predates that run's scans.
func (r *Rules) lacksEvidence(c Change, synced *merkle.Entry) bool {
	isUsers := c.Trigger == changecheck.ByEvent || c.Judged || c.Cause != reconcile.Edited
	wasJudged := c.Before.Reason != 0 && c.Before.Reason != index.HeldWithoutEvidence
	return !r.ReceiveOnly && !isUsers && !wasJudged && synced.Live() && r.CtimeCheck.Lacks(c.Path, c.Disk) && differs(synced, r.completed(c))
}

// Joins returns the hold that a change shares with another file of its repository or database, or with one in the
// directory that it removes; or the zero Hold.
func (r *Rules) Joins(c Change) hold.Hold {
	isDir := c.Attrs != nil && c.Attrs.Kind == merkle.Dir
	if r.ReceiveOnly || c.Cause != reconcile.Edited || isDir || !r.Units.Any() {
		return hold.Hold{}
	}
	h := r.Units.Joins(c.Path, c.Attrs == nil)
	if h.Reason == 0 {
		h = r.Units.Below(c.Path)
	}
	if h.Reason == 0 || !changesContent(r.Catalog.Tree.Get(c.Path), c.Attrs) {
		return hold.Hold{}
	}
	u, _ := appfiles.InRepository(c.Path)
	if oldDatabase := u.Kind != appfiles.Git && h.Is(hold.OldCopy); c.Judged && !oldDatabase {
		return hold.Hold{}
	}
	return h
}

// completed returns the attributes of a change with the synced ones that this disk cannot store.
func (r *Rules) completed(c Change) *merkle.Attributes {
	return r.Metadata.Complete(c.Path, c.Attrs, &c.Disk)
}

func differs(synced *merkle.Entry, have *merkle.Attributes) bool {
	return reconcile.Publish(synced, have, reconcile.Author{}) != nil
}

// afterBackup judges a change that was found after the folder or the state was restored from a backup.
func (r *Rules) afterBackup(c Change, synced *merkle.Entry) backupguard.Verdict {
	m := r.Backups.Mismatch
	// An event of a directory reveals its missing files, perhaps before the first scan does.
	scan := c.Trigger == changecheck.ByScan || m.Kind == index.OldState && c.Attrs == nil && !r.Catalog.Scanned()
	if m.Kind == 0 || c.Cause != reconcile.Edited || !scan && !r.Backups.Restores(synced, c.Attrs, c.Disk) {
		return backupguard.Edit
	}
	have := r.completed(c)
	if m.Scanned && !c.Before.Is(hold.OldCopy) || !differs(synced, have) {
		return backupguard.Edit
	}
	dir, _ := merkle.SplitPath(c.Path)
	d := r.Backups.Difference(c.Path, have, c.Disk)
	d.InUnclear = c.DirUnclear && !r.Catalog.Tree.Get(dir).IsDir()
	return backupguard.Judge(m, d)
}

// Replaces reports whether have replaces the synced version by another content or kind.
func Replaces(synced *merkle.Entry, have *merkle.Attributes) bool {
	return have != nil && synced.Live() && (have.Kind != synced.Kind || reconcile.Destroys(synced, have))
}

// changesContent reports whether have creates, replaces or deletes something, and does not only change metadata.
func changesContent(synced *merkle.Entry, have *merkle.Attributes) bool {
	return synced.Live() != (have != nil) || Replaces(synced, have)
}

// damage returns the reason to undo a change that is not a user's work, and 0 for any other.
//
// Files on disk belong to the user, even after a crash. The synced version replaces one only if the crash has left it
// empty or all zeros, or if an earlier run had begun to replace this very content: because a failed write-back or a
// check proved it damaged, the user asked for a revert, or it was changed under another node's lock.
func (r *Rules) damage(c Change, synced *merkle.Entry) index.HoldReason {
	rec := r.Catalog.Record(c.Path)
	switch {
	case rec == nil || !synced.Live() || c.Judged || c.Attrs != nil && !Replaces(synced, c.Attrs):
		return 0
	case rec.Kind == merkle.File && synced.Size > 0 && r.Backups.LostVersions.IsCrashRemnant(c.Disk, c.Blocks) && c.Attrs.MTime <= synced.MTime:
		return index.HeldCrashRemnant
	case rec.Suspect && isUnwanted(c, rec):
		return index.HeldDamaged
	}
	return 0
}

// isUnwanted reports whether c is the content that rec marks to be replaced by the synced version. If the record has no
// hash of that content, c must be a file whose content has changed although no program wrote to it: a failing disk
// changes neither size nor mtime.
func isUnwanted(c Change, rec *catalog.Record) bool {
	if unwanted := rec.Unwanted(); !unwanted.IsZero() {
		return unwanted == Fingerprint(c.Attrs)
	}
	return c.Trigger == changecheck.ByScan && c.Disk.Kind == merkle.File && c.Disk.MTime == rec.MTime && c.Disk.Size == rec.Size &&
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
