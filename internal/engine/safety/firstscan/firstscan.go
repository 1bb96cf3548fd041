// Package firstscan judges together the changes that were made while the daemon was not running. One at a time, a
// restored backup or a mass deletion would look like ordinary edits.
//
// So the changes that replace or delete something wait until the first scan has ended and the last of them is hashed.
// Then the files that have gone back to earlier versions are held (oldversions.go), and the guard against bursts sees
// all the other changes at once.
package firstscan

import (
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/folder"
	"resonate/pkg/appfiles"
)

// A Host is what a Review needs of its replica.
type Host interface {
	// Reading reports whether a file is being read that no program has written to since the start.
	Reading(path string) bool
	// Candidates returns the waiting changes that may be earlier versions of their files.
	Candidates() []File
	// Reviewed is called once, with the files that have gone back to earlier versions. The other changes no longer
	// wait.
	Reviewed(back []File)
}

// A Review tracks the changes that were made while the daemon was not running, until all are read and judged together.
// It belongs to the replica's loop. The zero value is a review that has ended.
type Review struct {
	Files int // how many files were synced at the start

	folder  *folder.Folder
	catalog *catalog.Catalog
	loop    *loop.Loop
	host    Host

	open      bool
	comparing bool            // a worker reads the audit log
	unread    []string        // the files that were being read when the scan ended, and may still be
	changed   map[string]bool // the files that wait or are unread; for those of a repository, its git directory
}

// Begin starts the review of a folder. files is the number of synced files. If it is 0, nothing has to wait.
func Begin(files int, fo *folder.Folder, cat *catalog.Catalog, l *loop.Loop, host Host) Review {
	return Review{Files: files, folder: fo, catalog: cat, loop: l, host: host, open: files > 0, changed: make(map[string]bool)}
}

// Open reports whether the changes from before the start still wait to be judged together.
func (v *Review) Open() bool { return v.open }

// Overrides reports whether a new file at path may change the meaning of synced ones, as a journal or a ref does.
func Overrides(path string) bool {
	_, role := appfiles.Of(path, appfiles.ByName)
	return role == appfiles.Pointer || role == appfiles.Journal
}

// NoteChange records that the change of path waits until all changes from before the start are judged.
func (v *Review) NoteChange(path string) {
	if u, _ := appfiles.InRepository(path); u.Kind == appfiles.Git {
		path = u.Root
	}
	v.changed[path] = true
}

// NoteUnread notes a file that is being read when the scan ends.
func (v *Review) NoteUnread(path string) {
	if v.open && (v.catalog.Tree.Get(path).Live() || Overrides(path)) {
		v.unread = append(v.unread, path)
		v.NoteChange(path)
	}
}

// MayHoldUnit reports whether path belongs to a repository or database that may yet be held for approval because of
// another of its files.
func (v *Review) MayHoldUnit(path string) bool {
	if !v.open {
		return false
	}
	u, role := appfiles.Of(path, appfiles.ByName)
	if u.Kind == appfiles.Git || role == appfiles.Journal {
		return v.changed[u.Root] || !v.catalog.Scanned() && v.catalog.Tree.Get(u.Root).Live()
	}
	for _, journal := range appfiles.ReadWith(path) {
		if v.changed[journal] {
			return true
		}
	}
	return false
}

// FinishWhenRead judges the changes from before the start once all their files are hashed. The loop calls it in each
// turn, before it publishes.
func (v *Review) FinishWhenRead() {
	if !v.open || v.comparing || !v.catalog.Scanned() {
		return
	}
	for ; len(v.unread) > 0; v.unread = v.unread[1:] {
		if v.host.Reading(v.unread[0]) {
			return
		}
	}
	files := v.host.Candidates()
	if len(files) < several {
		v.end(nil)
		return
	}
	v.comparing = true
	v.loop.Go(func() {
		back := GoneBack(v.folder, files)
		v.loop.Post(func() { v.end(back) })
	})
}

func (v *Review) end(back []File) {
	v.open, v.unread, v.changed = false, nil, nil
	v.host.Reviewed(back)
}
