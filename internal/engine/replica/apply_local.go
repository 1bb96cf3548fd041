package replica

import (
	"slices"
	"strings"

	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/state/auditlog"
	"resonate/internal/folder"
	"resonate/internal/folder/audit"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// No peer has seen what a user writes on a receive-only node. So such work becomes a conflict copy when a peer's
// version needs its place. The copy is held like any new file there.

// keepsWork reports whether the held change at path is such work, and nobody has asked to undo it.
func (ap *applier) keepsWork(path string) bool {
	h := ap.at(path).held
	return ap.o.Mode == Receive && h.staysHeld() && !h.copied && reconcile.IsLocalWork(path, ap.tree.Get(path), h.attrs)
}

// keepLocalWork is called before a put, and changes it so that it displaces no such work to the history.
func (ap *applier) keepLocalWork(put *placer.Put) error {
	if ap.o.Mode != Receive || ap.paths.count(onHold) == 0 || put.InPlace {
		return nil
	}
	if put.Action() == placer.RemoveDir {
		return ap.keepLocalDir(put)
	}
	if err := ap.keepLocalDatabase(put.Path); err != nil {
		return err
	}
	h := ap.at(put.Path).held
	if ap.keepsWork(put.Path) && !merkle.SameContent(put.Entry, &merkle.Entry{Attributes: *h.attrs}) {
		put.CopyPath = reconcile.OwnCopyPath(put.Path, ap.self, ap.catalog.Stamps.Spend())
	} else if h.staysHeld() && put.Expect.Kind == merkle.File {
		return ap.asHeld(h) // it may have become such work
	}
	return nil
}

// keepLocalDir sets a directory with such work aside. A synced one that a peer has deleted just stays.
func (ap *applier) keepLocalDir(put *placer.Put) error {
	dir, covers := put.Path, folder.Below(put.Path)
	stays := !put.Entry.Live() && (!ap.at(dir).held.local() || ap.tree.Get(dir).IsDir())
	if stays || ap.hasLive(dir) || !ap.paths.any(onHold, func(path string) bool { return covers(path) && ap.keepsWork(path) }) {
		return nil
	}
	if err := ap.setAsideLocal(dir); err != nil {
		return err
	}
	for _, path := range slices.AppendSeq(ap.paths.sorted(onHold), ap.tree.PathsBelow(dir)) {
		if path != dir && covers(path) {
			ap.dropHold(path)
			ap.dropDisk(path)
			ap.markForScan(path)
		}
	}
	ap.dropDisk(dir)
	put.Expect = ap.folder.DiskAt(dir)
	return nil
}

// setAsideLocal renames what a user has put at a path to a conflict copy.
func (ap *applier) setAsideLocal(path string) error {
	copyPath, err := ap.setAside(path, nil)
	if err != nil {
		return err
	}
	if h := ap.at(path).held; h != nil && ap.tree.Get(path).Live() {
		h.note(&change{path: path})
		ap.markChanged(path)
	} else {
		ap.dropHold(path)
	}
	ap.reportLocalCopy(path, copyPath)
	return nil
}

// keepLocalDatabase copies a database with its journals if path is one of them, and any has such work. They are of use
// only together.
func (ap *applier) keepLocalDatabase(path string) error {
	u, role := appfiles.Of(path, appfiles.ByName)
	if u.Kind != appfiles.SQLite || role == appfiles.Other {
		return nil
	}
	files := append([]string{u.Root}, appfiles.Journals(u.Root)...)
	if !slices.ContainsFunc(files, ap.keepsWork) || !ap.IsDatabase(u.Root) {
		return nil
	}
	copyPath := reconcile.OwnCopyPath(u.Root, ap.self, ap.catalog.Stamps.Spend())
	for _, file := range files {
		if ap.folder.DiskAt(file).Kind != merkle.File {
			continue
		}
		if err := ap.copyDatabase(file, copyPath+strings.TrimPrefix(file, u.Root)); err != nil {
			return err
		}
	}
	for _, file := range files {
		if h := ap.at(file).held; h != nil {
			h.copied = true
		}
	}
	ap.reportLocalCopy(u.Root, copyPath)
	return nil
}

func (ap *applier) reportLocalCopy(path, copyPath string) {
	ap.log.Warn("changed both here and on another machine: this node is receive-only, so its version is kept as a copy that is not sent",
		"path", path, "copy", copyPath)
	rec := audit.Record{Kind: audit.Conflict, Path: path}
	if e := ap.tree.Get(path); e != nil {
		rec = auditlog.RecordOf(audit.Conflict, path, e)
	}
	rec.Other = copyPath
	ap.audit.Add(rec)
}
