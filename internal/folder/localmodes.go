package folder

import (
	"slices"

	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// LocalModes are the modes that incoming files and directories get on this machine, in place of their senders' modes.
// Zero keeps the sender's. An entry never gets them: only the bits that a user changes on disk are sent.
type LocalModes struct{ File, Dir uint32 }

// of returns the local mode for some attributes, or 0 if they keep their own. Those with an ACL do, because their group
// bits limit what each user in it may do.
func (m LocalModes) of(a *merkle.Attributes) uint32 {
	switch {
	case m == LocalModes{}, slices.ContainsFunc(a.Xattrs, func(x merkle.Xattr) bool { return x.Name == safefs.XattrAccessACL }):
		return 0
	case a.Kind == merkle.Dir:
		return m.Dir
	case a.Kind != merkle.File:
		return 0
	case a.Mode&executable != 0:
		return m.File | m.File&0o444>>2
	}
	return m.File
}

// executable is the bit that makes a file count as a program.
const executable = 0o100

// LocalMode returns the local mode for some attributes, or 0.
func (fo *Folder) LocalMode(a *merkle.Attributes) uint32 {
	if fo.Modeless() {
		return 0
	}
	return fo.o.Modes.of(a)
}

// ModeFor returns the mode that an incoming file or directory gets on this disk.
func (fo *Folder) ModeFor(a *merkle.Attributes) uint32 {
	if local := fo.LocalMode(a); local != 0 {
		return local
	}
	return a.Mode & fo.AppliedMode()
}

// SyncedMode returns the bits of StoredMode in which a file or directory has to match its entry. With a local mode that
// is only whether a file is executable, so what users of this machine create or change keeps its mode.
func (fo *Folder) SyncedMode(a *merkle.Attributes) uint32 {
	switch stored := fo.StoredMode(a.Kind); {
	case fo.LocalMode(a) == 0:
		return stored
	case a.Kind == merkle.File:
		return stored & executable
	}
	return 0
}
