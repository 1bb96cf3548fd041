package folder

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// Forgotten describes a folder that is no longer synchronised.
type Forgotten struct {
	Path   string `json:"path"`
	Node   string `json:"node,omitempty"` // "" if its marker was already gone
	Shared bool   `json:"shared"`         // other nodes may still count it as a member
	Kept   string `json:"kept,omitempty"` // where deleted or replaced files remain, or ""
}

// ForgetFolder makes dir an ordinary directory: it removes the marker, and this node's key and state. The users' files
// stay, and so do the history and the record of what is ignored.
func ForgetFolder(dir, stateHome string) (Forgotten, error) { return forget(dir, stateHome, true) }

// UndoNode is ForgetFolder for a node that was made in vain. hadIgnored is what HasIgnored has said before that.
func UndoNode(dir, stateHome string, hadIgnored bool) error {
	_, err := forget(dir, stateHome, hadIgnored)
	return err
}

func forget(dir, stateHome string, keepIgnored bool) (f Forgotten, err error) {
	root, err := safefs.Open(dir)
	if err != nil {
		return f, err
	}
	fo := &Folder{Root: root}
	defer fo.Close()
	known, err := fo.readMarker()
	f.Path = root.Name()
	switch {
	case !known && err == nil && len(statesAt(root.Name(), stateHome)) == 0:
		return f, fmt.Errorf("folder %s is not a synced folder; list yours with: resonate status -all", root.Name())
	case known:
		f.Node, f.Shared = fo.Marker.Node.String(), fo.Marker.Folder.Shared
	}
	if err := fo.lockFolder(root.Name()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return f, err
	}
	state, renamed := LastState(root.Name(), stateHome), RenamedFrom(root.Name(), stateHome) != ""
	if known {
		if err := copyRules(root, state); err != nil {
			return f, err
		}
	}
	if f.Kept, err = fo.removeOurs(keepIgnored); err == nil && renamed {
		err = os.RemoveAll(state)
	}
	if err != nil {
		return f, err
	}
	return f, ForgetPath(root.Name(), stateHome)
}

// ForgetPath removes the key and state of each node that was synced at the absolute path dir. ForgetFolder is for a
// directory that exists.
func ForgetPath(dir, stateHome string) error {
	for _, state := range statesAt(dir, stateHome) {
		if _, err := merkle.ParseNodeID(filepath.Base(state)); err == nil {
			if err := os.RemoveAll(state); err != nil {
				return fmt.Errorf("remove the state of folder %s: %w", dir, err)
			}
		}
	}
	return carriedNote(dir).Remove(filepath.Join(stateHome, programDir))
}

// statesAt returns the state directories of the nodes that were last synced at dir.
func statesAt(dir, stateHome string) []string {
	at := resolved(dir)
	return slices.DeleteFunc(statesIn(filepath.Join(stateHome, programDir)), func(state string) bool {
		return resolved(recordedPlace(state)) != at
	})
}

// removeOurs removes the files that make the folder a synced one. It removes StateDir too, unless that keeps the
// record of what is ignored, or holds user files. For those it returns its path.
func (fo *Folder) removeOurs(keepIgnored bool) (left string, err error) {
	err = IgnoreMissing(fo.Root.Remove("forget.remove", MarkerPath))
	for _, name := range []string{controlPath, stateNotePath, lockPath, expelledPath, GenerationPath, HistoryFormatPath, NoGitignorePath} {
		err = errors.Join(err, IgnoreMissing(fo.Root.Remove("forget.remove", name)))
	}
	// Where Windows has no POSIX deletion, as on exFAT, a removed file keeps its name until it is closed.
	if fo.lock != nil {
		fo.lock.Close()
		fo.lock = nil
	}
	// A marks file that is not empty stays: it lists the files that are still marked read-only.
	if info, statErr := fo.Root.Lstat(marksPath); statErr == nil && info.Size == 0 {
		err = errors.Join(err, fo.Root.Remove("forget.remove", marksPath))
	}
	for _, name := range []string{WatchDir, TmpDir, StagedDir, UnstorableDir, HistoryDir} {
		_ = fo.Root.RemoveDir("forget.remove", name) // if it is empty
	}
	if keepIgnored = keepIgnored && HasIgnored(fo.Root.Name()); !keepIgnored {
		err = errors.Join(err, removeCopies(fo.Root))
	}
	if err := errors.Join(err, fo.removeCarried()); err != nil {
		return "", err
	}
	entries, err := fo.Root.ReadDir(StateDir)
	if err != nil {
		return "", IgnoreMissing(err)
	}
	isUsers := func(e safefs.Entry) bool {
		return e.Name != filepath.Base(gitIgnorePath) && !isRuleStateFile(e.Name)
	}
	if slices.ContainsFunc(entries, isUsers) {
		left = filepath.Join(fo.Root.Name(), StateDir)
	}
	if left != "" || keepIgnored {
		fo.notifyOuter()
		return left, nil
	}
	return "", errors.Join(IgnoreMissing(fo.Root.Remove("forget.remove", gitIgnorePath)), fo.Root.RemoveDir("forget.remove", StateDir))
}
