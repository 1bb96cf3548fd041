//go:build unix && (!linux || portable)

package control

import (
	"fmt"
	"os"
	"path/filepath"
)

// reach returns a name for path that fits into a socket address; it is good until release is called. A long path is
// reached through a link to its directory. The link is in a private directory in /tmp, because TMPDIR is long on macOS.
func reach(path string) (near string, release func(), err error) {
	if len(path) <= maxSocketPath {
		return path, func() {}, nil
	}
	if path, err = filepath.Abs(path); err != nil {
		return "", nil, err
	}
	dir, name := filepath.Split(path)
	private, err := os.MkdirTemp("/tmp", "resonate-")
	if err != nil { // not wrapped: a missing /tmp must not pass for a missing daemon
		return "", nil, fmt.Errorf("%w, and a shorter one cannot be made: %v", errTooLong, err)
	}
	link := filepath.Join(private, "d")
	release = func() {
		os.Remove(link)
		os.Remove(private)
	}
	if near = filepath.Join(link, name); len(near) > maxSocketPath {
		err = fmt.Errorf("%w: %s", errTooLong, name)
	} else {
		err = os.Symlink(dir, link)
	}
	if err != nil {
		release()
		return "", nil, err
	}
	return near, release, nil
}
