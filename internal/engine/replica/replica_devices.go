package replica

import (
	"context"

	"resonate/internal/engine/device"
	"resonate/internal/engine/disk/editors"
	"resonate/internal/engine/state/auditlog"
	"resonate/internal/folder"
	"resonate/internal/folder/audit"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// Package device serves the folder to phones over SFTP. This file changes the folder's files for it. To the replica
// these are local changes, which the scanner finds and the publisher sends like a user's.

// A DeviceLogin is a device that has authenticated.
type DeviceLogin = device.Login

func newDevices(r *Replica) *device.Server {
	h := devicesHost{conflictsHost{r}}
	return device.New(device.Config{
		Folder: r.folder, Catalog: r.catalog, History: r.history, Loop: r.loop, Room: r.reservations, ReceiveOnly: r.o.Mode == Receive,
		Host: h, Writer: h, Log: r.log,
		ToHistory: func(file, path string) error { return r.placer.Direct.ToHistoryOf(file, path) },
	})
}

// A devicesHost implements device.Host and device.Writer.
type devicesHost struct{ conflictsHost }

func (h devicesHost) Ignores(path string, info safefs.Info) bool {
	h.r.rules.NoteFound(path, info, h.r.forRules) // the scan may not have seen its rename yet
	return h.r.ignores(path, info.Kind == safefs.Dir)
}

func (h devicesHost) Exposes(from, to string) bool { return h.r.scanner.exposesIgnored(from, to) }

// Content returns the hash of the file that info describes, or zero unless it is known to be the synced version.
func (h devicesHost) Content(path string, info safefs.Info) merkle.Hash {
	disk, e := h.r.catalog.CurrentDisk(path), h.r.tree.Get(path)
	if !e.Live() || !folder.SameDisk(disk, info) || disk.CTime != info.CTime || h.r.at(path).is(mustScan|beingRead|changedHere|onHold) {
		return merkle.Hash{}
	}
	return e.Content
}

func (h devicesHost) IsLockedHere(path string, below bool) bool {
	if h.r.own.Covering(path) != nil || below && h.r.own.Watches(path) {
		return true
	}
	m := h.r.mountView.mount()
	return m != nil && m.HasLock(folder.Below(path))
}

func (h devicesHost) CheckUnlocked(ctx context.Context, path string, below bool) error {
	return h.r.mountLocks.CheckUnlocked(ctx, path, below)
}

func (h devicesHost) Note(name, path, action string) {
	h.r.audit.Add(audit.Record{Kind: audit.Device, Path: path, Name: name, Cause: action})
}

// Put moves an uploaded file to its path. If the old file is to become a conflict copy, the upload first moves to the
// copy's name, and the two are then swapped. So both are in the folder at every moment.
func (h devicesHost) Put(p device.Put) (copyPath string, err error) {
	r, to := h.r, p.Path
	var loser *merkle.Entry
	if p.Conflict {
		loser = h.versionAt(p.Path, p.Old.Content)
		to = reconcile.ConflictPath(p.Path, loser)
	}
	// A program here that has the old file in memory must not save over this one unnoticed, as with a peer's version.
	use := r.applier.useOf(p.Path)
	use.Previous = editors.Previous{Content: p.Old.Content, Size: p.Old.Size, MTime: p.Old.MTime}
	swap := r.editors.Replacing(p.Path, p.File, &merkle.Entry{Kind: merkle.File, Content: p.Content}, use)
	if err = h.moveIn(p.File, to); p.Conflict && err == nil {
		copyPath = to
		r.markForScan(to)
		err = r.placer.InWritable(to, func() error { return r.placer.Direct.Swap("device.conflict", to, p.Path) })
	}
	info, _ := r.root.Lstat(p.Path) // the scan reports an error
	if swap.Done(err == nil, info.Inode, info.CTime); err != nil {
		return copyPath, err
	}
	r.editors.Uploaded(p.Path, info.Inode)
	r.markForScan(p.Path)
	if p.Conflict {
		h.noteConflict(p.Path, copyPath, loser)
	}
	return copyPath, nil
}

func (h devicesHost) AddCopy(file, path string, content merkle.Hash) (copyPath string, err error) {
	loser := h.versionAt(path, content)
	copyPath = reconcile.ConflictPath(path, loser)
	if err := h.moveIn(file, copyPath); err != nil {
		return "", err
	}
	h.r.markForScan(copyPath)
	h.noteConflict(path, copyPath, loser)
	return copyPath, nil
}

func (h devicesHost) moveIn(file, to string) error {
	copied, err := h.r.applier.swapInOrCopy("device.remove", file, to)
	if copied && err == nil {
		h.r.temps.RemoveOrRetry("device.remove", file)
	}
	return err
}

func (h devicesHost) noteConflict(path, copyPath string, loser *merkle.Entry) {
	rec := auditlog.RecordOf(audit.Conflict, path, loser)
	rec.Other = copyPath
	h.r.audit.Add(rec)
}

// versionAt returns the version from which the name of a conflict copy of path is derived. That is the synced version
// if it has the given content and the resulting name is free. Otherwise it is a made-up version with an unused stamp.
func (h devicesHost) versionAt(path string, content merkle.Hash) *merkle.Entry {
	if e := h.r.tree.Get(path); e.Live() && e.Content == content && !h.r.Exists(reconcile.ConflictPath(path, e)) {
		return e
	}
	return &merkle.Entry{Kind: merkle.File, Content: content, Version: merkle.Version{Author: h.r.self, Stamp: h.r.catalog.Stamps.Spend()}}
}

func (h devicesHost) Remove(path string, kind safefs.Kind) error {
	direct := h.r.placer.Direct
	if kind == safefs.Dir {
		return h.r.placer.InWritable(path, func() error { return direct.RemoveEmpty("device.rmdir", path) })
	}
	if err := h.CheckClosed(path); err != nil {
		return err
	}
	return h.r.placer.InWritable(path, func() error { return direct.ToHistory(path) })
}

func (h devicesHost) Rename(from, to string) error {
	return h.r.placer.Direct.Rename("device.rename", from, to)
}

func (h devicesHost) Mkdir(path string, mode uint32) error {
	err := h.r.placer.InWritable(path, func() error { return h.r.placer.AddDir("device.mkdir", path, mode) })
	if err == nil {
		h.r.applier.inheritRestored(path)
	}
	return err
}

func (h devicesHost) SetMTime(path string, mtime int64) error {
	return h.r.editors.Touch(path, mtime, func() error { return h.r.root.SetMTime("device.mtime", path, mtime) })
}
