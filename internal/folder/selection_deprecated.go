package folder

// IgnoredOtherwise is Ignored.
//
// Deprecated: The selection ignores nothing. Use Ignored.
func (s *Rules) IgnoredOtherwise(path string, isDir bool) bool { return s.Ignored(path, isDir) }

// AdoptDir returns false.
//
// Deprecated: A directory on the disk is synced without being selected.
func (s *Rules) AdoptDir(dir string) bool { return false }

// Refit changes nothing.
//
// Deprecated: The selection does not depend on the disk.
func (s *Rules) Refit() (changed bool, _ error) { return false, nil }

// StopSyncing changes nothing.
//
// Deprecated: A file is synced until it is freed.
func (s *Rules) StopSyncing(dirs []string) (changed bool, _ error) { return false, nil }
