package folder

// MaySend reports whether the content of the file at a path, or of an earlier version of it, may leave this machine
// now. That a file is in the tree says nothing: it may have been found before its pattern was added.
//
// A copy to another path counts as leaving, since that path is served. So a peer cannot get an ignored file by
// announcing its hash under another name.
func (s *Rules) MaySend(path string) bool { return !s.Ignored(path, false) }
