package conflicts

import (
	"errors"
	"fmt"
	"strings"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// An SQLite database and its journals are one version of a conflict. The journals of a copy are named after the copy,
// and go wherever it goes.

// isDatabase reports whether a file is a database. Of one that is not downloaded, only the size is known.
func (r *Resolver) isDatabase(path string) bool {
	if e := r.o.Catalog.Tree.Get(path); e.Live() && r.o.Catalog.CurrentDisk(path).Kind == 0 {
		return e.Kind == merkle.File && appfiles.IsDatabaseSize(e.Size)
	}
	return appfiles.IsDatabase(r.o.Folder.Root.OpenFile)(path)
}

// databaseOf returns the database whose journal or shared memory is at path, or "".
func (r *Resolver) databaseOf(path string) string {
	u, _ := appfiles.Of(path, func(database string) bool { return database != path && r.isDatabase(database) })
	if u.Kind != appfiles.SQLite {
		return ""
	}
	return u.Root
}

// parseCopy is reconcile.ParseCopy for the entries that count as versions of a conflict.
func (r *Resolver) parseCopy(path string, e *merkle.Entry) (c reconcile.CopyName, ok bool) {
	if c, ok = reconcile.ParseCopy(path); !ok || !e.Live() || e.IsDir() {
		return c, false
	}
	isSharedMemory := appfiles.NamesSharedMemory(c.Path) && r.databaseOf(c.Path) != ""
	return c, !isSharedMemory && r.databaseOf(path) == ""
}

// lastWritten returns e, the entry of a file, or that of its journal if that has later commits.
func (r *Resolver) lastWritten(path string, e *merkle.Entry) *merkle.Entry {
	for _, journal := range appfiles.Journals(path) {
		if j := r.o.Catalog.Tree.Get(journal); j.Live() && j.Size > 0 && j.MTime >= e.MTime && r.isDatabase(path) {
			e = j
		}
	}
	return e
}

// resolveWithJournals is resolve for any file. If that is a database, its journals share its fate.
func (r *Resolver) resolveWithJournals(c control.Conflict, v control.ConflictVersion, keep control.Keep) (now string, err error) {
	if database := r.databaseOf(c.Path); database != "" && keep == control.KeepTheirs {
		return "", fmt.Errorf("it was written for another version of the database %s, and would damage this one: keep the current file, or both", database)
	}
	if !r.isDatabase(v.Path) && !r.isDatabase(c.Path) {
		return r.resolve(c, v, keep)
	}
	discarded := map[control.Keep]string{control.KeepMine: v.Path, control.KeepTheirs: c.Path}[keep]
	if err := r.checkWhole(v.Path, discarded); err != nil {
		return "", err
	}
	resolve := func() (err error) {
		now, err = r.resolve(c, v, keep)
		return err
	}
	if discarded == "" {
		err = resolve()
	} else {
		err = r.placer.WithoutJournals(discarded, resolve)
	}
	kept := err == nil && now != ""
	for _, journal := range appfiles.Journals(v.Path) {
		suffix := strings.TrimPrefix(journal, v.Path)
		if kept {
			err = errors.Join(err, folder.IgnoreMissing(r.placer.Rename("resolve.journal", journal, now+suffix)))
		}
		r.o.Host.Decided(journal)
		if kept {
			r.o.Host.Decided(now + suffix)
		}
	}
	if err == nil {
		r.placer.RemoveSharedMemory(v.Path)
	}
	return now, err
}

// checkWhole fails if a program has one of some databases open, or if this disk lacks a journal of theirs.
func (r *Resolver) checkWhole(databases ...string) error {
	for _, database := range databases {
		if database == "" {
			continue
		}
		if err := r.o.Host.CheckClosed(database); err != nil {
			return err
		}
		for _, journal := range appfiles.Journals(database) {
			if e := r.o.Catalog.Tree.Get(journal); e.Live() && e.Size > 0 && r.o.Catalog.LastDisk(journal).Kind == 0 {
				return errNotHere(journal)
			}
		}
	}
	return nil
}
