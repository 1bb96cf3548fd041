package folder

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"resonate/internal/folder/ignore"
	"resonate/internal/folder/ignore/worktree"
	"resonate/internal/folder/statefile"
	"resonate/pkg/appfiles/gitrepo"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/sys/process"
)

// "git clean -xfd" removes StateDir like any other ignored directory. That must not end the sync, although a missing
// marker otherwise means a missing disk or an emptied folder. So the state directory has a copy of the marker.

// copyMarker brings that copy up to date. Without one, the marker is merely not restored.
func (fo *Folder) copyMarker() {
	text := fo.Marker.String()
	if fo.State == "" || fo.Portable || statefile.Marker.Text(fo.State) == text {
		return
	}
	if statefile.Marker.Write(fo.State, []byte(text)) != nil {
		_ = statefile.Marker.Remove(fo.State) // an outdated one must not be restored
	}
}

// git also removes the top rule file unless that is committed. Each later member would then send what it has ignored.
// So that file has a copy too, with its mode, and comes back with the marker.

// copyTopRules brings that copy up to date, unless the marker is gone.
func copyTopRules(root *safefs.Root, state string) error {
	text := worktree.Read(root, ignore.Name)
	if statefile.TopRules.Text(state) == string(text) {
		return nil
	}
	info, missing := root.Lstat(ignore.Name)
	if _, err := root.Lstat(MarkerPath); err != nil {
		return err
	}
	if missing != nil || len(text) == 0 {
		return statefile.TopRules.Remove(state)
	}
	if err := statefile.TopRules.Write(state, text); err != nil {
		return err
	}
	return os.Chmod(statefile.TopRules.Path(state), os.FileMode(info.Mode).Perm()|0o600)
}

// restoreTopRules puts the top rule file back, if it is missing and has a copy.
func (fo *Folder) restoreTopRules() error {
	info, none := os.Stat(statefile.TopRules.Path(fo.State))
	if _, err := fo.Root.Lstat(ignore.Name); none != nil || !Absent(err) {
		return nil
	}
	text, err := statefile.TopRules.Read(fo.State)
	if err == nil {
		err = fo.replaceSmall(ignore.Name, string(text))
	}
	if err == nil {
		_ = fo.Root.Chmod("place.chmod", ignore.Name, uint32(info.Mode().Perm())) // some disks have no modes
	}
	return err
}

// How long a folder has to be left alone before its marker is restored: if the system shows the programs that are
// deleting in it, and if not.
const (
	cleanPause      = 200 * time.Millisecond
	blindCleanPause = 3 * time.Second
)

// cleanTime is how long RestoreCleaned waits for git to end.
const cleanTime = 20 * time.Second

// ErrCleaned means that a node has stopped because git has cleaned its marker away, and that the marker is back.
var ErrCleaned = errors.New("git has removed " + StateDir)

// RestoreCleaned gives the folder dir its marker back if git has cleaned that away, and reports whether it has. It
// waits until no program deletes there: the marker may only have been the first to go.
func RestoreCleaned(dir, stateHome string) bool {
	if _, err := os.Lstat(filepath.Join(dir, MarkerPath)); !Absent(err) {
		return false
	}
	for quiet, end := false, time.Now().Add(cleanTime); time.Now().Before(end); {
		root, err := safefs.Open(dir)
		if err != nil {
			return false
		}
		fo := &Folder{Root: root, State: LastState(dir, stateHome), o: Options{Log: slog.New(slog.DiscardHandler)}}
		if _, err := root.Lstat(MarkerPath); err == nil || !fo.wasCleaned() {
			fo.Close()
			return err == nil // another process was faster
		}
		atWork, known := process.IsChanging(dir)
		if quiet && !atWork {
			defer fo.Close()
			return fo.prepare() == nil && fo.restoreTopRules() == nil && fo.WriteMarker() == nil
		}
		fo.Close() // another process that waits would take this one to be at work
		if quiet = !atWork; known {
			time.Sleep(cleanPause)
		} else {
			time.Sleep(blindCleanPause)
		}
	}
	return false
}

// wasCleaned reads the copy of the marker. It reports whether the root is the very directory that this was made for, in
// the same git work tree, and still has most of the files that git tracks there.
func (fo *Folder) wasCleaned() bool {
	if fo.State == "" || IsRemoved(fo.State) {
		return false
	}
	dir := fo.Root.Name()
	marker, invalid := ParseMarker(statefile.Marker.Text(fo.State))
	info, gone := fo.Root.Info()
	used, unused := os.Stat(fo.IndexPath())
	if invalid != nil || gone != nil || unused != nil || !marker.madeFor(info, safefs.Birth(dir)) {
		return false
	}
	fo.Marker = marker
	top, gitDir := workTreeAround(resolved(dir))
	if top == "" || safefs.Birth(gitDir) > used.ModTime().UnixNano() { // a new clone has other files
		return false
	}
	tracked, _ := gitrepo.Tracked(func(name string) []byte {
		data, _ := os.ReadFile(filepath.Join(gitDir, name)) // without an index, nothing is tracked
		return data
	})
	surplus, prefix := 0, resolved(dir)+string(filepath.Separator)
	for _, f := range tracked {
		if path := filepath.Join(top, f.Name); strings.HasPrefix(path, prefix) && !f.LeftOut {
			if _, err := os.Lstat(path); err == nil {
				surplus++
			} else {
				surplus--
			}
		}
	}
	return surplus > 0
}

// workTreeAround returns the top of the git work tree that has dir, and its git directory; or "".
func workTreeAround(dir string) (top, gitDir string) {
	for top = dir; ; top = filepath.Dir(top) {
		gitDir = filepath.Join(top, gitrepo.DirName)
		switch info, err := os.Stat(gitDir); {
		case err == nil && info.Mode().IsRegular(): // a submodule or a linked work tree
			text, _ := os.ReadFile(gitDir)
			if gitDir = strings.TrimSpace(strings.TrimPrefix(string(text), "gitdir:")); !filepath.IsAbs(gitDir) {
				gitDir = filepath.Join(top, gitDir)
			}
			return top, gitDir
		case err == nil:
			return top, gitDir
		case top == filepath.Dir(top):
			return "", ""
		}
	}
}
