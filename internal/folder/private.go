package folder

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"resonate/internal/folder/ignore"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/syncproto/sshconn"
)

// Resonate's own files stay on this machine, wherever they are in the folder: keys, members, state, settings, and the
// StateDir of any folder. They are ignored by rules that cannot be overridden. So, as for any ignored path, a peer's
// version changes the tree but never the disk, and their content is never served.

const (
	programDir = "resonate" // in each of the user's base directories
	oursSource = "resonate" // the source of those rules, as "resonate why" shows it
)

// maxAsked is how many of its own paths resonate remembers for the status.
const maxAsked = 1000

// ownPaths knows what belongs to resonate itself in a folder.
type ownPaths struct {
	homes map[string]bool // this daemon's own directories in the folder, outside StateDir
	state string          // where the nodes of this user have their state
	asked map[string]bool // paths that rule has matched, whether they exist or not
}

// findOurs finds those of the daemon's own directories that are inside the folder root.
func findOurs(root string, o Options) ownPaths {
	s := ownPaths{homes: make(map[string]bool), asked: make(map[string]bool), state: filepath.Join(o.StateHome, programDir)}
	root = resolved(root)
	for _, home := range []string{o.StateHome, o.ConfigHome, o.RuntimeDir} {
		if home == "" {
			continue
		}
		if rel, err := filepath.Rel(root, resolved(filepath.Join(home, programDir))); err == nil && filepath.IsLocal(rel) {
			s.homes[filepath.ToSlash(rel)] = true
		}
	}
	return s
}

// refuseOurs returns an error if all of dir is resonate's own.
func refuseOurs(o Options, dir string) error {
	at := resolved(dir)
	if i := strings.Index(filepath.ToSlash(at)+"/", "/"+StateDir+"/"); i >= 0 {
		return fmt.Errorf("folder %s belongs to resonate itself, which stores the data of %s there: name another folder with -dir", dir, at[:i])
	}
	for _, home := range []string{o.StateHome, o.ConfigHome, o.RuntimeDir} {
		if home == "" {
			continue
		}
		if home = resolved(filepath.Join(home, programDir)); within(home, at) {
			return fmt.Errorf("folder %s belongs to resonate itself, which keeps its state or settings in %s: name another folder with -dir", dir, home)
		}
	}
	return nil
}

// within reports whether an absolute path is at or below the directory dir.
func within(dir, path string) bool {
	rel, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rel)
}

// resolved follows the symbolic links in a path, as far as it exists.
func resolved(path string) string {
	if at, err := filepath.EvalSymlinks(path); err == nil {
		return at
	}
	if filepath.Dir(path) == path { // a drive that is not there
		return path
	}
	return filepath.Join(resolved(filepath.Dir(path)), filepath.Base(path))
}

// rule returns the rule that makes a path resonate's own, or nil. name is the path's last element. rule looks only at
// names, so it also works for a path that a peer announces and this disk lacks. It recognises the files of other users,
// and of daemons with other base directories, by their names too.
func (s *ownPaths) rule(path, name string) *ignore.Rule {
	dir := path[:max(0, len(path)-len(name)-1)]
	is := false
	switch {
	case IsBeside(name):
		return &ignore.Rule{Source: oursSource, Pattern: besidePrefix + "*"}
	case name == StateDir, s.homes[path]:
		is = true
	case name == programDir:
		is = endsWith(dir, ".config") || endsWith(dir, ".local/state") || endsWith(dir, "AppData/Local")
	case endsWith(dir, programDir):
		_, err := merkle.ParseNodeID(strings.TrimSuffix(name, ".sock"))
		is = err == nil || name == sshconn.TrustedKeys
	case strings.HasPrefix(name, programDir+"@"): // its service units, and the links that enable them
		is = strings.Contains("/"+dir+"/", "/systemd/user/")
	}
	if !is {
		return nil
	}
	if path != StateDir && len(s.asked) < maxAsked {
		s.asked[path] = true
	}
	return &ignore.Rule{Source: oursSource, Pattern: "/" + path}
}

func endsWith(path, names string) bool {
	rest, is := strings.CutSuffix(path, names)
	return is && (rest == "" || strings.HasSuffix(rest, "/"))
}

// mayDependOn reports whether rule may match a path below dir because of the names in dir.
func (s *ownPaths) mayDependOn(dir string) bool {
	for name := range strings.SplitSeq(dir, "/") {
		switch strings.ToLower(name) {
		case programDir, ".config", ".local", "appdata", "systemd":
			return true
		}
	}
	return len(s.homes) > 0
}

// wholeDirRule returns a rule that ignores everything in a directory, if the files there show that it must not be
// synced with this folder: another user's keys or settings, or a synced folder, which has its own peers.
func (s *ownPaths) wholeDirRule(root *safefs.Root, dir string) *ignore.File {
	if dir == "" {
		return nil
	}
	at := func(names string) bool {
		info, err := root.Lstat(dir + "/" + names)
		return err == nil && info.Kind != safefs.Dir
	}
	name := filepath.Base(dir)
	_, notNode := merkle.ParseNodeID(name)
	switch {
	case name == programDir && at(sshconn.TrustedKeys), notNode == nil && at("key"), name == "machine" && at("system") && at("key"):
		return ignore.Parse(oursSource, []byte("*\n"))
	case at(MarkerPath) && s.synced(root, dir):
		return ignore.Parse(dir+"/"+MarkerPath, []byte("*\n"))
	}
	return nil
}

// synced reports whether the marker in a directory was made for it. A copy of a synced folder does not count.
func (s *ownPaths) synced(root *safefs.Root, dir string) bool {
	text, readErr := ReadSmall(root, dir+"/"+MarkerPath)
	m, err := ParseMarker(text)
	if readErr != nil || err != nil {
		return false
	}
	if IsPortable(filepath.Join(root.Name(), dir)) {
		return true
	}
	info, err := root.Lstat(dir)
	return err == nil && m.madeFor(info, safefs.Birth(filepath.Join(root.Name(), dir))) || recordedPlace(filepath.Join(s.state, m.Node.String())) == filepath.Join(root.Name(), dir)
}

// IsPrivate reports whether a path is resonate's own, or is inside such a directory.
func (s *Rules) IsPrivate(path string) bool {
	rule, ignored := s.Match(path, false)
	return ignored && rule.Source == oursSource
}

// Synced returns the nested synced folder that contains path, or "" if there is none.
func (s *Rules) Synced(path string) string {
	if rule, ignored := s.Match(path, false); ignored && strings.HasSuffix(rule.Source, "/"+MarkerPath) {
		return strings.TrimSuffix(rule.Source, "/"+MarkerPath)
	}
	return ""
}

// OwnAndNestedPaths returns the paths that were found to be resonate's own, and the nested synced folders.
func (s *Rules) OwnAndNestedPaths() (own, folders []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	own = slices.Collect(maps.Keys(s.ours.asked))
	for dir, file := range s.shared.files {
		switch source := file.Source(); {
		case source == oursSource:
			own = append(own, dir)
		case source == merkle.Join(dir, MarkerPath):
			folders = append(folders, dir)
		}
	}
	slices.Sort(folders)
	return Outermost(own), Outermost(folders)
}
