package backupguard

import (
	"os"

	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/folder/statefile"
)

// This file detects at the start whether the folder or the state was restored from a backup. generation.go describes
// the whole.

// A startState is what is known when the daemon starts.
type startState struct {
	Folder  *folder.Folder
	Meta    index.Meta // as the last run left it
	Unclean bool       // the machine may have lost power
}

// detect compares the generation, a count of commits, that is stored in the folder with that of the index. It returns
// the mismatch, which is zero if there is none, and the folder's generation. A difference of one can also result from a
// crash, and is then ignored unless the generation file is a copy.
func detect(s startState) (index.Mismatch, uint64) {
	g, number := read(s.Folder.Root), s.Meta.Generation
	if g.Number == 0 || number == 0 {
		return index.Mismatch{}, g.Number
	}
	lostWrite := s.Unclean && !g.touched && number-g.Number == 1 // a disk that ignores fsync has lost it
	leftByCrash := g.Number == number+1 && !s.Meta.Clean && !g.touched
	switch {
	case g.Number < number && !lostWrite:
		return g.oldFolder(), g.Number
	case g.Number > number && !leftByCrash:
		return g.oldState(), g.Number
	case s.Folder.MayLackFiles, g.replaced, g.rounded(), g.undated() && s.stateIsUndated():
		return s.currentCopy(g), g.Number
	}
	return index.Mismatch{}, g.Number
}

// currentCopy returns the mismatch for a folder that is a copy, but is as recent as the index. It is stored in the
// index like any other, because the new inodes must not mislead a restart during the first scan.
func (s startState) currentCopy(g stored) index.Mismatch {
	m := g.oldFolder()
	if m.Kind = index.Together; s.Folder.NewRoot || s.Folder.MayLackFiles {
		m.Kind, m.Partial = index.NewDisk, s.Folder.MayLackFiles
	}
	return m
}

// stateIsUndated reports whether the state directory is a copy that has not kept its mtimes. It looks at the file with
// the node's key, which is never rewritten.
func (s startState) stateIsUndated() bool {
	key, err := os.Stat(statefile.Key.Path(s.Folder.State))
	return err == nil && !s.Folder.Portable && key.ModTime().UnixNano() > s.Meta.Written+int64(writeLag)
}

// oldFolder returns the mismatch for a folder that is older than the state, and has the generation g.
func (g stored) oldFolder() index.Mismatch {
	if g.undated() {
		return index.Mismatch{Kind: index.OldFolder, AsOf: g.Time, Restored: index.Undated}
	}
	return index.Mismatch{Kind: index.OldFolder, AsOf: g.Time, Restored: max(g.Time, g.info.CTime), Rounded: g.rounded()}
}

// oldState returns the mismatch for a state that is older than the folder, which has the generation g. The folder may
// be a copy, too.
func (g stored) oldState() index.Mismatch {
	m := index.Mismatch{Kind: index.OldState, AsOf: g.Synced}
	if g.touched {
		m.Restored, m.Rounded = g.oldFolder().Restored, g.rounded()
	}
	return m
}
