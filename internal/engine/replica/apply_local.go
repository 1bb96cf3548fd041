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

// A receive-only node holds its users' changes and never sends them, so it has the only copy of that local work. When a
// peer's version needs the path (apply.go), this file keeps the work as a conflict copy, and not only in the history.
// The copy is held like any other new file.

// keepsWork reports whether path has a local edit on a receive-only node, which must be saved as a conflict copy before
// it is replaced. An edit that is being undone does not count.
func (ap *applier) keepsWork(path string) bool {
	h := ap.at(path).held
	return ap.o.Mode == Receive && h.staysHeld() && !h.copied && reconcile.IsLocalWork(path, ap.tree.Get(path), h.attrs)
}

// keepLocalWork is called before put changes a path on disk. If that would replace a user's edits on a receive-only
// node, it makes a conflict copy of them, or has put make one.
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
		return ap.verifyHeldUnchanged(h) // the user may have edited the file since it was scanned
	}
	return nil
}

// keepLocalDir renames the directory that put removes to a conflict copy, if it contains a user's unsent edits. A
// synced directory that a peer has merely deleted stays where it is.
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

// setAsideLocal renames the user's file or directory at path to a conflict copy, and reports that. If the path has a
// synced version, its held change becomes a deletion.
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

// keepLocalDatabase makes a conflict copy of a whole database with its journals, if path is one of these files and a
// user has edited any of them on this receive-only node. The files are of use only together.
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

// reportLocalCopy writes to the log and the audit that a user's edit at path, on a receive-only node, was kept as the
// conflict copy copyPath.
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
