package folder

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"resonate/internal/folder/ignore/worktree"
	"resonate/internal/folder/statefile"
	"resonate/pkg/fs/safefs"
)

// What this machine ignores belongs to the files, and must outlast their node: its removal, or the loss of its state.
// So StateDir has a copy of these files of the state directory, and a new node begins with them. The node goes by its
// own, because the folder may be restored from an old backup, or lose its StateDir.

var ruleStateFiles = []*statefile.File{
	statefile.Ignore, statefile.RuleFiles, statefile.GitignoreFiles, statefile.IgnoredPaths, statefile.IgnoredInodes, statefile.SparedNames,
}

func isRuleStateFile(name string) bool {
	return slices.ContainsFunc(ruleStateFiles, func(f *statefile.File) bool { return f.Name == name })
}

// copyRules brings the copies in a folder up to date. An empty file has none.
func copyRules(root *safefs.Root, state string) error {
	for _, f := range ruleStateFiles {
		path := StateDir + "/" + f.Name
		text, err := f.Read(state)
		switch {
		case text == nil || bytes.Equal(text, worktree.Read(root, path)):
		case len(text) == 0:
			err = root.Remove("place.remove", path)
		default:
			err = (&Folder{Root: root}).replaceSmall(path, string(text))
		}
		if IgnoreMissing(err) != nil {
			return fmt.Errorf("keep this machine's ignore patterns in %s: %w", filepath.Join(root.Name(), StateDir), err)
		}
	}
	return nil
}

// updateCopy is copyRules for the rules in use. If another call is at work, it leaves the work to that one.
func (s *Rules) updateCopy() {
	if s.copyCalls.Add(1) > 1 {
		return
	}
	for done := false; !done; {
		calls := s.copyCalls.Load()
		_ = copyRules(s.root, s.state) // patterns must work on a full disk too; each Save tries again
		_ = copyTopRules(s.root, s.state)
		done = s.copyCalls.CompareAndSwap(calls, 0)
	}
}

// inheritedRules returns the directory with the rules that a new node begins with, or "". previous is the state
// directory of the last node at the folder's path, or "". Without a marker, that may have been another folder's.
func (fo *Folder) inheritedRules(previous string) string {
	_, lost := os.Stat(previous)
	if _, noMarker := fo.Root.Lstat(MarkerPath); (lost != nil || noMarker != nil) && HasIgnored(fo.Root.Name()) {
		return filepath.Join(fo.Root.Name(), StateDir)
	}
	return previous
}

// keepOwnRules gives a new node the ignore rules, the selection and the ways to log in of the folder's previous one,
// whose state directory may be "". Otherwise it would send what the user has kept private.
func (fo *Folder) keepOwnRules(previous string) error {
	inherit := func(from string, f *statefile.File) error {
		if from == "" {
			return nil
		}
		text, err := f.Read(from)
		if text == nil {
			return err
		}
		return f.Write(fo.State, text)
	}
	from, err := fo.inheritedRules(previous), errors.Join(inherit(previous, statefile.Selection), inherit(previous, statefile.Logins))
	// Hooks are commands, so they come neither from a state that a disk has brought along, nor from a copy's original.
	if filepath.Dir(previous) == filepath.Join(fo.o.StateHome, programDir) && recordedPlace(previous) == fo.Root.Name() {
		err = errors.Join(err, inherit(previous, statefile.Hooks))
	}
	for _, f := range ruleStateFiles {
		err = errors.Join(err, inherit(from, f))
	}
	return err
}

// HasIgnored reports whether the StateDir of a folder has patterns of this machine, or names ignored paths.
func HasIgnored(dir string) bool {
	copies := filepath.Join(dir, StateDir)
	return statefile.Ignore.Exists(copies) || statefile.IgnoredPaths.Exists(copies)
}

// removeCopies removes the copies from a folder that is no longer synced.
func removeCopies(root *safefs.Root) (err error) {
	for _, f := range ruleStateFiles {
		err = errors.Join(err, IgnoreMissing(root.Remove("forget.remove", StateDir+"/"+f.Name)))
	}
	return err
}
