package folder

import (
	"os"

	"resonate/index"
	"resonate/merkle"
)

// A DiskTurn is the I/O priority that this process was started with.
//
// Deprecated: Use [IOPriority].
type DiskTurn = IOPriority

// UsualTurn returns the current I/O priority of the process.
//
// Deprecated: Use [CurrentIOPriority].
func UsualTurn() IOPriority { return CurrentIOPriority() }

// Dress sets an entry's metadata on a temporary file whose content is complete.
//
// Deprecated: Use [Folder.SetMetadata].
func (fo *Folder) Dress(f *os.File, e *merkle.Entry) (index.Disk, error) { return fo.SetMetadata(f, e) }
