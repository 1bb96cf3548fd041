package safefs

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	maxOpenDirs = 8
	maxDirAge   = 2 * time.Millisecond // for how long a stat may follow a directory that a user has moved
)

// A dirCache holds the last few directories open, so that a stat takes one system call instead of three.
type dirCache struct {
	mu      sync.Mutex
	keepers int        // calls of KeepDirs that have not ended
	dirs    []*openDir // the oldest first
	drops   uint64     // counts the calls of drop
}

// An openDir is a directory that is closed when its last user releases it. The cache counts as one.
type openDir struct {
	path   string
	fd     int
	opened time.Time
	others atomic.Int32 // users besides the first
}

func (d *openDir) release() {
	if d.others.Add(-1) < 0 {
		closeFD(d.fd)
	}
}

// KeepDirs lets the stats of all goroutines share their open directories, until the caller calls end.
//
// No stat uses a directory that was opened before KeepDirs, before this Root moved or removed it, or more than
// maxDirAge ago. Within these bounds a stat follows a directory that a user moves. Nothing else does: each change, and
// each open of a file, resolves its path again. Windows keeps nothing open, since that would block renames.
func (r *Root) KeepDirs() (end func()) {
	r.dirs.keep(1)
	return func() { r.dirs.keep(-1) }
}

func (c *dirCache) keep(keepers int) {
	c.mu.Lock()
	c.keepers += keepers
	c.mu.Unlock()
	c.drop("")
}

// drop forgets the directories at and below a path. "" is the root.
func (c *dirCache) drop(path string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drops++
	c.remove(func(d *openDir) bool { return isBelow(d.path, path) })
}

func (c *dirCache) remove(matches func(*openDir) bool) {
	c.dirs = slices.DeleteFunc(c.dirs, func(d *openDir) bool {
		if !matches(d) {
			return false
		}
		d.release()
		return true
	})
}

// isBelow reports whether path is at or below dir.
func isBelow(path, dir string) bool {
	rest, ok := strings.CutPrefix(path, dir)
	return ok && (dir == "" || rest == "" || rest[0] == '/')
}

// openParent opens a directory, which the caller releases. With reuse, one from the cache will do. Otherwise the new
// one replaces that, so that the stat after a change looks where the change was made.
func (r *Root) openParent(path string, reuse bool) (*openDir, error) {
	c, now := &r.dirs, time.Now()
	c.mu.Lock()
	for _, d := range c.dirs {
		if reuse && d.path == path && now.Sub(d.opened) < maxDirAge {
			d.others.Add(1)
			c.mu.Unlock()
			return d, nil
		}
	}
	drops := c.drops
	c.mu.Unlock()

	fd, err := r.open(r.fd, path, dirFlags, 0)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.remove(func(old *openDir) bool { return old.path == path })
	if err != nil {
		return nil, err
	}
	d := &openDir{path: path, fd: fd, opened: now}
	if c.keepers > 0 && !HandlesBlock && c.drops == drops { // after a drop, it may have been moved since the open
		if len(c.dirs) == maxOpenDirs {
			oldest := c.dirs[0]
			c.remove(func(old *openDir) bool { return old == oldest })
		}
		d.others.Add(1)
		c.dirs = append(c.dirs, d)
	}
	return d, nil
}
