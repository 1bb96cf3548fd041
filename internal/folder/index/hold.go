package index

import "resonate/pkg/encoding/wire"

// A Hold says why the local change of a path is not published. The zero Hold is none.
type Hold struct {
	Reason    HoldReason
	Reverting bool   // the change is being undone
	Since     int64  // nanoseconds since 1970
	Detail    string // for HeldLocked: who has the lock
}

// A HoldReason is the reason of a Hold. The values are part of the format.
type HoldReason uint8

// The reasons. Zero is none.
const (
	HeldBurst           HoldReason = iota + 1 // many files were deleted or rewritten at once
	HeldUnselected                            // files were deleted in a directory that is unselected
	HeldLocal                                 // the node only receives
	HeldLocalCopy                             // the same; it becomes HeldOldCopy if the node begins to send
	HeldOldCopy                               // the folder or the state was restored from a backup
	HeldOldState                              // the state is older than the folder, and no peer has been compared with yet
	HeldGoneBack                              // several files have gone back to earlier versions
	HeldDamaged                               // the disk has lost or changed the content
	HeldCrashRemnant                          // a crash has left the file empty or all zeros
	HeldLocked                                // another node had the lock
	HeldUnsent                                // an earlier release did not send it, because its directory is unselected
	HeldResized                               // it is missing from a file system whose capacity has changed
	HeldWithoutEvidence                       // it differs from its record, and no ctime shows a change
	HeldOutdated                              // a joining node has brought it, and the folder has deleted, moved or replaced it
)

func (h *Hold) fields(c *wire.Codec) {
	wire.Uint(c, 1, &h.Reason)
	flagField(c, 2, &h.Reverting)
	wire.Fixed(c, 3, &h.Since)
	wire.String(c, 4, &h.Detail)
}
