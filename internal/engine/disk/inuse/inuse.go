// Package inuse finds the files that programs have open, and keeps the list of the versions that wait for them. A
// program whose file is replaced or deleted goes on writing to the old one, and that work would reach no folder.
package inuse

import (
	"errors"
	"fmt"
	"slices"

	"resonate/pkg/appfiles"
	"resonate/pkg/fs/safefs"
)

// Remedy is the advice for a file that is in use on this machine.
const Remedy = "close it in that program; resonate retries automatically"

// Cause begins the problem of such a file.
const Cause = "in use by another program"

// A Reason says what a version waits for. As an error it matches safefs.ErrInUse.
type Reason struct {
	File string // the open file, or the one of which Peer has another version
	Peer string // "": a program on this machine

	NewName string // of a rename that waits; "": a version waits
}

// ReasonOf returns the reason in an error about path that matches safefs.ErrInUse.
func ReasonOf(err error, path string) Reason {
	if r, ok := errors.AsType[Reason](err); ok {
		return r
	}
	return Reason{File: path}
}

func (r Reason) Error() string {
	if r.Peer != "" {
		return r.Peer + " still has another version of " + r.File
	}
	return r.File + " is " + Cause
}

func (r Reason) Unwrap() error { return safefs.ErrInUse }

// explain returns the problem of a path that waits for r.
func (r Reason) explain(path string) (cause, remedy string) {
	const waits = ": the peer's version waits"
	switch {
	case r.NewName != "":
		return Cause + ": the peer's rename to " + r.NewName + " waits", Remedy
	case r.Peer != "":
		return r.Error() + waits, "close the file on the machine that has it open; resonate retries automatically"
	case r.File != path:
		return r.Error() + waits, Remedy
	}
	return Cause + waits, Remedy
}

// A Mount knows the programs that use the folder through it: see fusefs.Mount.
type Mount interface {
	OpenUnlocked(path string) bool
	CloseLocked(path string) bool
}

// A Probe checks the files of one folder.
type Probe struct {
	Root  *safefs.Root
	Mount Mount // nil: there is none

	NoDatabase bool // the file that is checked is neither a database nor a journal
	NoWriter   bool // the system has just been asked about it: see ParallelCheck
}

// Check returns a Reason if a program has the file at path open for writing, or another file of its database. Where the
// system cannot tell, it returns nil.
func (p Probe) Check(path string) error {
	if p.Mount != nil && p.Mount.OpenUnlocked(path) {
		return Reason{File: path}
	}
	return p.CheckEdit(path)
}

// CheckForUser is Check for a command, which is not retried.
func (p Probe) CheckForUser(path string) error {
	if err := p.Check(path); err != nil {
		return fmt.Errorf("%w: close it there, and try again", err)
	}
	return nil
}

// CheckEdit is Check for an edit in place or a rename. A program in the mount keeps its file through these. It reads a
// header only if a file with the name of a companion is open.
func (p Probe) CheckEdit(path string) error {
	for _, file := range filesOf(path, appfiles.ByName) {
		if file == path && p.NoWriter || file != path && p.NoDatabase {
			continue
		}
		if p.hasWriter(file) && (file == path || slices.Contains(p.Files(path), file)) {
			return Reason{File: file}
		}
	}
	return nil
}

// Files returns the paths of the database that path belongs to, or else only path.
func (p Probe) Files(path string) []string {
	return filesOf(path, appfiles.IsDatabase(p.Root.OpenFile))
}

func filesOf(path string, isDatabase func(string) bool) []string {
	if u, _ := appfiles.Of(path, isDatabase); u.Kind == appfiles.SQLite {
		return appfiles.DatabaseFiles(u.Root)
	}
	return []string{path}
}

// IsOpen reports whether a program has this very file open for writing.
func (p Probe) IsOpen(file string) bool {
	return p.Mount != nil && p.Mount.OpenUnlocked(file) || p.hasWriter(file)
}

// hasWriter asks the system, which also counts the mount's own descriptors.
func (p Probe) hasWriter(file string) bool {
	busy, err := p.Root.BusyWriting(file)
	if busy && p.Mount != nil && p.Mount.CloseLocked(file) {
		busy, err = p.Root.BusyWriting(file)
	}
	return busy && err == nil
}
