package selection

import (
	"slices"
	"time"

	"resonate/folder"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file follows the renames of peers. The new name gets the marks of the old one before anything is downloaded.
//
// A rename that was made while this node was away arrives as new files and deletions. It is guessed from a new file in
// a new directory that equals one below a mark. A copy looks the same at first, so the guess is checked when all has
// arrived.

// following is the state of the renames.
type following struct {
	moves   []rename // made here: see moves.go
	guesses []guess

	deleted   map[string]*merkle.Entry // files below marks that peers have lately deleted: the new names may come later
	deletedAt time.Time
	lastDir   string // of the last file that was tried
	tried     int    // how many files in it
}

type rename struct{ from, to string }

// A guess is a rename that a peer has made, or may have made.
type guess struct {
	rename
	file  string // the old name of the file that has suggested it; "": the peer has said so
	since time.Time
	dir   *merkle.Entry // that of from at that time
}

const (
	mostDeleted = 4096
	triesPerDir = 3                // so that a first sync does not pay for each file
	guessTime   = 10 * time.Minute // after which a guess is checked, even if the peers are still busy
)

// RenamedByPeer is called before a peer's move is applied. to is "" for a deletion.
func (k *Keeper) RenamedByPeer(from, to string) {
	if to != "" && k.rules.Selection().Names(from) && k.isDir(from) && !k.isDir(to) {
		k.follow(guess{rename: rename{from, to}})
	}
}

func (k *Keeper) follow(g guess) {
	related := folder.Below(g.from)(g.to) || folder.Below(g.to)(g.from)
	if related || folder.Allowed(g.to) != nil || k.isFollowed(g.rename) || !k.copyMarks(g.rename) {
		return
	}
	g.since, g.dir = time.Now(), k.tree.Get(g.from)
	k.guesses = append(k.guesses, g)
}

// isFollowed reports whether a rename is one that is followed already, or a part of it.
func (k *Keeper) isFollowed(m rename) bool {
	return slices.ContainsFunc(k.guesses, func(g guess) bool { return g.includes(m) })
}

func (m rename) includes(part rename) bool {
	return folder.Below(m.from)(part.from) && part.to == m.to+part.from[len(m.from):]
}

// copyMarks gives the new name of a directory the marks of the old one, and reports whether that has worked.
func (k *Keeper) copyMarks(m rename) bool {
	changed, err := k.rules.CopySelection(m.from, m.to)
	if err != nil {
		k.Log.Warn("the selection cannot follow a rename", "from", m.from, "to", m.to, "cause", err)
		return false
	}
	k.choiceChanged(changed, "")
	return true
}

// Announced looks for renames in a peer's announcements, before they are queued.
func (k *Keeper) Announced(list []syncproto.Announcement) {
	sel := k.rules.Selection()
	marks := slices.DeleteFunc(sel.Marks(), func(dir string) bool { return dir == "" })
	if len(marks) == 0 {
		return
	}
	for _, a := range list {
		switch {
		case !a.Entry.Live():
			k.noteDeleted(a.Path, marks)
		case a.Entry.Kind == merkle.File:
			k.try(marks, a.Path, merkle.BundledFile{Size: a.Entry.Size, MTime: a.Entry.MTime, Content: a.Entry.Content, Version: &a.Entry.Version})
		}
		for _, f := range a.Files[:min(len(a.Files), triesPerDir)] {
			k.try(marks, merkle.Join(a.Path, f.Name), f)
		}
	}
}

func (k *Keeper) noteDeleted(path string, marks []string) {
	e := k.tree.Get(path)
	if !e.Live() || e.Kind != merkle.File || len(k.deleted) == mostDeleted || !folder.Below(marks...)(path) {
		return
	}
	if k.deleted == nil {
		k.deleted = make(map[string]*merkle.Entry)
	}
	k.deleted[path], k.deletedAt = e, time.Now()
}

// try guesses a rename if the file f, which is new at path, was at the same place below a mark.
func (k *Keeper) try(marks []string, path string, f merkle.BundledFile) {
	if f.Size == 0 || k.tree.Get(path).Live() {
		return
	}
	dir, _ := merkle.SplitPath(path)
	if dir != k.lastDir {
		k.lastDir, k.tried = dir, 0
	}
	if k.tried++; k.tried > triesPerDir {
		return
	}
	for _, from := range marks { // the outer ones first
		for to := dir; to != "" && k.cameWith(to, f.Version); to, _ = merkle.SplitPath(to) {
			old := from + path[len(to):]
			e := k.tree.Get(old)
			if !e.Live() {
				e = k.deleted[old]
			}
			if e != nil && e.Content == f.Content && e.MTime == f.MTime {
				k.follow(guess{rename: rename{from, to}, file: old})
				return
			}
		}
	}
}

// cameWith reports whether a directory is new, or was made by the same operation as the version v.
func (k *Keeper) cameWith(dir string, v *merkle.Version) bool {
	e := k.tree.Get(dir)
	return !e.Live() || e.Version.Author == v.Author && e.Version.Stamp == v.Stamp
}

// decideGuesses drops the marks of the old names, or those of the new ones if that was no rename.
func (k *Keeper) decideGuesses(now time.Time) {
	if k.deleted != nil && now.Sub(k.deletedAt) > guessTime {
		k.deleted = nil
	}
	k.guesses = slices.DeleteFunc(k.guesses, func(g guess) bool {
		complete := k.isDir(g.to) && len(k.equalPeers()) > 0
		if wait := guessTime - now.Sub(g.since); !complete && wait > 0 {
			k.Loop.WakeIn(wait)
			return false
		}
		switch {
		case !k.isDir(g.to), g.file != "" && k.wasCopied(g):
			k.forget(g.to)
		case !k.isDir(g.from) && !k.isOnDisk(g.from):
			k.forget(g.from)
		case !k.isDir(g.from) && now.Sub(g.since) < time.Minute: // its removal may be under way
			return false
		}
		return true
	})
}

// wasCopied reports whether the old directory of a guess has kept that file, or most of its files. One that was deleted
// and has come back holds only what the peer that renamed it has not selected.
func (k *Keeper) wasCopied(g guess) bool {
	now := k.tree.Get(g.from)
	stayed := now.Live() && merkle.SameEntry(now, g.dir)
	return k.tree.Get(g.file).Live() || stayed && k.tree.Below(g.from).Files >= k.tree.Below(g.to).Files
}

func (k *Keeper) isOnDisk(dir string) bool { return k.Folder.DiskAt(dir).Kind == merkle.Dir }

// forget drops the marks at and below a directory.
func (k *Keeper) forget(dir string) {
	changed, err := k.rules.ForgetSelection(dir)
	if err != nil {
		k.Log.Warn("the selection keeps an outdated name", "path", dir, "cause", err)
		return
	}
	k.choiceChanged(changed, "")
}
