//go:build !linux || portable

package folder

import "os"

// An IOPriority does nothing on this system: only Linux can set a thread's I/O priority.
type IOPriority struct{}

// CurrentIOPriority returns the current I/O priority of the process.
func CurrentIOPriority() IOPriority { return IOPriority{} }

// Last does nothing.
func (IOPriority) Last() (end func()) { return func() {} }

// pastCache returns f: this system cannot bypass the page cache.
func pastCache(f *os.File) File { return f }
