package replica

import "resonate/merkle"

// A new directory is published with its contents, so that peers can apply it at once. Its change waits for the first
// read of the small files below it, but not for more than maxStaged of them: a large tree is published in parts.

// makeDirsWaitForRead makes the changes of new directories above a file wait until the file is read. It returns them.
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

// wasRead notes that a file for which changes waited was read.
func wasRead(waiting []*change) {
	for _, c := range waiting {
		c.reading--
	}
}

// gathers reports whether a change waits for files to be read, or is below one that does.
func (c *change) gathers() bool {
	for ; c != nil; c = c.under {
		if c.reading > 0 && c.read <= maxStaged {
			return true
		}
	}
	return false
}
