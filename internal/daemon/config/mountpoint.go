package config

import (
	"os"
	"path/filepath"

	"resonate/fusefs"
	"resonate/internal/folder"
	"resonate/internal/folder/statefile"
	"resonate/internal/ui/locate"
)

// FolderOfMount returns the user's folder whose mount point is dir, also while that folder is stopped.
func (h Homes) FolderOfMount(dir, home string) (top string, ok bool) {
	dir, err := locate.Abs(dir)
	if err != nil {
		return "", false
	}
	dir = locate.RealPath(dir)
	if fusefs.Holds(dir) {
		if state, err := folder.StateOf(dir, h.State); err == nil { // the mount shows the marker
			top = folder.PlaceOf(state)
			return top, top != ""
		}
	} else if hasFiles(dir) {
		return "", false
	}
	files, _ := h.Files() // resonate config check reports that
	for _, f := range files {
		if s := f.settings(home); s.mountsAt(dir) && locate.HasMarker(s.Dir) {
			return s.Dir, true
		}
	}
	for top, state := range folder.States(h.State) {
		s := File{Path: statefile.Settings.Path(state), inState: true}.settings(home)
		if s.Dir = top; s.mountsAt(dir) {
			return top, true
		}
	}
	return "", false
}

func (s *Settings) mountsAt(dir string) bool {
	if s.Mount.Path == "" {
		return false
	}
	at, err := s.Mount.Mountpoint(s.Dir)
	return err == nil && filepath.Base(at) == filepath.Base(dir) && locate.RealPath(at) == dir // another mount may hang
}

func hasFiles(dir string) bool {
	f, err := os.Open(dir + "/") // not a named pipe, which would block
	if err != nil {
		return false
	}
	defer f.Close()
	names, _ := f.Readdirnames(1)
	return len(names) > 0
}
