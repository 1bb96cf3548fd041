package replica

import "resonate/merkle"

// A new directory is published together with its contents, so that peers can apply it in one step. Its change therefore
// waits until the small files below it are read. It stops waiting after maxStaged files, so a large tree is published
// in parts. This concerns files that are read one by one; scan_newdir.go reads whole directories.

// makeDirsWaitForRead makes the changes of the new directories above a small file wait until the file is read. It
// returns those changes, and hashed ends their wait.
func (sc *scanner) makeDirsWaitForRead(path string, size int64) (waiting []*change) {
	if size > maxStagedFile {
		return nil
	}
	for dir := dirOf(path); dir != ""; dir = dirOf(dir) {
		c := sc.at(dir).change
		if c == nil || c.attrs == nil || c.attrs.Kind != merkle.Dir || sc.tree.Get(dir).Live() {
			break
		}
		c.reading++
		c.read++
		waiting = append(waiting, c)
	}
	return waiting
}

// gathers reports whether c, or the change of a directory above it, is still waiting for files to be read.
func (c *change) gathers() bool {
	for ; c != nil; c = c.under {
		if c.reading > 0 && c.read <= maxStaged {
			return true
		}
	}
	return false
}
