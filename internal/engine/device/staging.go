package device

import (
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A device cannot write an ignored path. But many folders ignore the temporary names through which apps upload, such as
// NAME.tmp. Such an upload is staged, where only its device sees it. Staged or not, if the app then removes NAME or
// renames it aside, NAME is merely hidden from that device, so that no machine lacks it until the final rename.
//
// A staged upload is stored as StagedDir/DEVICE/PATH, so that the next start can finish what a crash has interrupted.

const maxStaged = 1024 // of one device

// A staged file is visible to one device.
type staged struct {
	content
	since time.Time
	// copyOf is set if it is no upload, but stands for a file that the device has renamed aside. That file stays in the
	// folder until it is replaced under the usual rules, so nothing is lost with this copy.
	copyOf string
}

func isTemporaryName(name string) bool {
	return slices.Contains([]string{".tmp", ".part", ".partial", ".filepart"}, path.Ext(name))
}

// stages reports whether an upload to a name is staged. An upload to any other ignored name is refused: it would seem
// to succeed, and never reach the folder.
func (d *device) stages(name string) bool {
	if !isTemporaryName(name) {
		return false
	}
	var shown bool
	_ = d.onLoop(func() error { // if the replica is stopping, the next start decides
		shown = d.shows(name, safefs.Info{Kind: safefs.File})
		return nil
	})
	return !shown || d.staged[name] != nil
}

// isSaving reports whether the device has a recent upload, or an open one, that is probably to replace a path.
func (d *device) isSaving(path string) bool {
	isBeside := func(temp string) bool {
		rest, begins := strings.CutPrefix(temp, path+".")
		return begins && !strings.Contains(rest, "/")
	}
	for temp, st := range d.staged {
		if st.copyOf == "" && isBeside(temp) {
			return true
		}
	}
	for temp := range d.uploads {
		if isBeside(temp) && isTemporaryName(temp) {
			return true
		}
	}
	for temp := range d.recent {
		if !d.versions.known[temp].wrote { // it was renamed or removed
			delete(d.recent, temp)
		} else if isBeside(temp) {
			return true
		}
	}
	return false
}

func isStagedFile(file string) bool { return strings.HasPrefix(file, folder.StagedDir+"/") }

func (d *device) stagedDir() string { return folder.StagedDir + "/" + d.Name }

// stage makes a complete upload the staged file at a path, and returns where it is stored.
func (d *device) stage(c content, at string) (file string, err error) {
	file = d.stagedDir() + "/" + at
	if err = d.dropStaged(at); err == nil {
		err = d.Folder.Root.MkdirAll("upload.mkdir", path.Dir(file), 0o700)
	}
	if err == nil {
		err = d.Folder.Root.Move("upload.stage", c.file, file)
	}
	if err != nil {
		return at, d.placeUpload(c, at)
	}
	d.staged[at] = &staged{content: content{file: file, hash: c.hash, uploaded: c.uploaded}, since: time.Now()}
	d.versions.setCut(at, false)
	return file, nil
}

// dropStaged removes the staged file at a path, if there is one. An upload goes to the history.
func (d *device) dropStaged(path string) (err error) {
	switch st := d.staged[path]; {
	case st == nil:
	case st.copyOf != "":
		_ = d.Folder.Root.Remove("upload.remove", st.file) // else the next start does
	default:
		err = d.ToHistory(st.file, path)
	}
	if err == nil {
		delete(d.staged, path)
	}
	return err
}

func (d *device) stagedBelow(dir string) []string {
	below := folder.Below(dir)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(d.staged)), func(path string) bool { return !below(path) })
}

// hide hides a file from the device, if the device may replace it.
func (d *device) hide(path string) error {
	err := d.mayReplace(path)
	if err == nil {
		d.hidden[path] = time.Now()
	}
	return err
}

// settle ends the saves below a directory that have begun by some time. Hidden files reappear, and staged uploads get
// their own names.
func (d *device) settle(dir string, begun time.Time) {
	below := folder.Below(dir)
	isOver := func(path string, since time.Time) bool { return below(path) && !since.After(begun) }
	maps.DeleteFunc(d.hidden, isOver)
	maps.DeleteFunc(d.recent, isOver)
	for _, path := range d.stagedBelow(dir) {
		switch st := d.staged[path]; {
		case st.since.After(begun):
		case st.copyOf != "":
			_ = d.dropStaged(path) // never fails for a copy
		default:
			delete(d.staged, path)
			if d.placeUpload(st.content, path) == nil { // it logs a failure
				_ = d.flush(path) // else the next commit does
			}
		}
	}
}

// settleBelow places all files below a directory of stagedDir that are left over, and removes the empty directories.
func (d *device) settleBelow(dir string) {
	stored := path.Join(d.stagedDir(), dir)
	entries, _ := d.Folder.Root.StatDir(stored) // there may be none
	for _, e := range entries {
		at, file := merkle.Join(dir, e.Name), stored+"/"+e.Name
		if e.Info.Kind == safefs.Dir {
			d.settleBelow(at)
		} else if hash, _, err := d.Folder.ContentOf(file, nil); err == nil && d.placeUpload(content{file: file, hash: hash, uploaded: true}, at) == nil {
			_ = d.flush(at) // else the next commit does
		}
	}
	_ = d.Folder.Root.RemoveDir("upload.rmdir", stored) // if it is empty
}

// recoverStaged settles what the devices of an earlier run have left staged. It does not ask which versions they knew,
// since they may have been removed.
func (s *Server) recoverStaged() {
	entries, _ := s.Folder.Root.ReadDir(folder.StagedDir) // there may be none
	for _, e := range entries {
		s.newDevice(Login{Name: e.Name}).settleBelow("")
	}
}
