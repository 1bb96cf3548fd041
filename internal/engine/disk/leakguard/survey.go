package leakguard

import (
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/ignore"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A Survey is what a walk over a new directory has found. The walk includes ignored directories, which raise no events.
type Survey struct {
	LastName  time.Time // when the last name appeared, according to the times of the directories
	WithRules []string  // the directories that have a rule file, parents first
	File      FileState // instead of those, for a possible copy
}

// Names are the paths that were seen during a wait. One that comes and goes, like a database's journal, is new once.
type Names map[string]bool

// add adds a path, and reports whether it is new.
func (n Names) add(path string) (isNew bool) {
	isNew, n[path] = !n[path], true
	return isNew
}

// addListing adds a directory with its entries, and reports whether any of them is new.
func (n Names) addListing(dir string, entries []safefs.Entry) bool {
	before := len(n)
	n[dir+"/"] = true
	for _, e := range entries {
		n[merkle.Join(dir, e.Name)] = true
	}
	return len(n) > before
}

// SurveyTree examines the directories at and below top. It ends at the first that has got a name after since, which
// earlier surveys have not seen. Any goroutine may call it. What cannot be listed is left to the scan.
func SurveyTree(f *folder.Folder, top string, since time.Time, seen Names) (s Survey) {
	var unknown time.Time // now, if a directory has new names and a time in the future: a server's clock may be ahead
	for dirs := []string{top}; len(dirs) > 0 && !s.LastName.After(since); {
		dir := dirs[len(dirs)-1]
		dirs = dirs[:len(dirs)-1]
		if info, err := f.Root.Lstat(dir); err != nil || info.Kind != safefs.Dir || !f.Rules.Holds(info.Device) {
			continue
		}
		entries, _ := f.Root.ReadDir(dir)
		at := lastChange(f.Root, dir, dir == top, since) // after the listing, so that it covers each of those names
		isOld := at.Before(since.Add(-quietWithGit))
		switch now := time.Now(); {
		case !isOld && !seen.addListing(dir, entries):
		case at.After(now):
			unknown = now
		case at.After(s.LastName):
			s.LastName = at
		}
		hasRules := false
		for _, e := range entries {
			hasRules = hasRules || e.Name == ignore.Name || e.Name == ignore.GitName
			if e.Kind != 0 && e.Kind != safefs.Dir {
				continue
			}
			if path := merkle.Join(dir, e.Name); f.Root.KindAt(path, e) == safefs.Dir {
				dirs = append(dirs, path)
			}
		}
		if hasRules {
			s.WithRules = append(s.WithRules, dir)
		}
	}
	if unknown.After(s.LastName) {
		s.LastName = unknown
	}
	return s
}

// lastChange returns when the names in a directory have last changed, or an early time if it is gone.
func lastChange(root *safefs.Root, dir string, isTop bool, since time.Time) time.Time {
	info, _ := root.Lstat(dir)
	changed := info.CTime
	if mayBeMovedIn := isTop && info.MTime < changed && changed > since.UnixNano(); mayBeMovedIn {
		changed = min(changed, newestEntry(root, dir, changed))
	}
	return time.Unix(0, changed)
}

// newestEntry returns the greatest ctime in a directory, after which no name has appeared there, or else unknown.
func newestEntry(root *safefs.Root, dir string, unknown int64) (ctime int64) {
	entries, err := root.StatDir(dir)
	if err != nil || len(entries) == 0 {
		return unknown
	}
	for _, e := range entries {
		ctime = max(ctime, e.Info.CTime)
	}
	return ctime
}
