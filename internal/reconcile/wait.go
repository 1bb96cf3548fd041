package reconcile

import (
	"fmt"
	"strings"
	"time"
)

// A Wait says why a path cannot go on now. Every wait of a change or of a peer's version is such a value, and all that
// a user reads about it is made from that value. The zero value is no wait. docs/dev/files.md lists all waits.
type Wait struct {
	For   Reason
	Path  string // the path that it waits for, if there is one and it is known
	Peer  string // likewise, the name of the machine
	Cause string // a more exact description than the reason gives, or ""

	Limit time.Duration // the time until it ends anyway; zero means that it has no deadline
	Delay time.Duration // when to ask again; zero means when something has happened
}

// A Reason is what a step waits or fetches for. See reasons for the meaning of each.
type Reason uint8

// The reasons.
const (
	ForPath Reason = iota + 1
	ForWriter
	ForClose
	ForPause
	ForApproval
	ForParentApproval
	ForDirectory
	ForQuiet
	ForCommand
	ForLock
	ForNewest
	ForMajority
	ForBurst
	ForDeletions
	ForRename
	ForContent
	ForSource
	ForNearer
	ForMerge
	ForBatch
	ForScan
	ForRules
	ForRetry
	ForUnstorableName
	ForSettling
	ForFence
	ForRepository
	ForRestore
	ForUnit
	ForUpload
	ForNewFiles
	ForUnsentFiles
	ForLinkTarget
	ForLink
	ForSuccessor
	ForTemporary
	ForMetered
)

// reasons has the keyword of each reason, for programs, and its description. withPath is used instead of text if the
// awaited path is known, which replaces the word PATH.
var reasons = [...]struct{ keyword, text, withPath string }{
	ForPath:           {"path", "it is waiting for another path to change first", "it is waiting for PATH to change first"},
	ForWriter:         {"writer", "a program has the file open for writing", ""},
	ForClose:          {"close", "a program is still writing it: it is sent when that closes it or stops writing, or by resonate wait", ""},
	ForPause:          {"pause", "a program keeps writing it: it is read again after a short pause, or by resonate wait", ""},
	ForApproval:       {"approval", "it needs approval: resonate held", ""},
	ForParentApproval: {"approval", "its directory was deleted here, and that deletion is held: resonate held", ""},
	ForDirectory:      {"directory", "it is sent with its new directory, in which files are still being read", ""},
	ForQuiet: {"quiet", "new files are still appearing there: it waits for them, since one may be a rule file that ignores it",
		"new files are still appearing in or beside PATH: it waits for them, since one may be a rule file that ignores it"},
	ForTemporary: {"temporary", "it may be a temporary copy of an ignored file beside it: it is sent when it has been closed for a moment", ""},
	ForCommand:   {"command", "a command is running there under a lock: its changes are sent when it exits", ""},
	ForFence:     {"lock", "it was changed under a lost lock: it waits for the lock, or for a peer's later version", ""},
	ForLock:      {"lock", "it is waiting for its lock", ""},
	ForNewest:    {"lock", "it has its lock, and waits for the peers to report their newest version", ""},
	ForMajority:  {"majority", "it waits for locks to become available: too few of the machines that grant them are connected", ""},
	ForBurst:     {"burst", "it is waiting for a burst of deletions and rewrites to finish", ""},
	ForDeletions: {"deletions", "the deletions below it are sent first", ""},
	ForRename:    {"rename", "it may be part of a rename, and waits for the rest of that", "it waits for the rename of PATH"},
	ForContent:   {"content", "its content is being fetched", "it waits for the download of PATH, which is its new name"},
	ForSource:    {"source", "no peer that has it is connected", ""},
	ForNearer:    {"source", "it waits for a closer peer to get its content first", ""},
	ForMetered:   {"metered", "its download waits for a connection that is not metered", ""},
	ForMerge:     {"merge", "it is waiting for a merge with another version", ""},
	ForBatch: {"batch", "it will be applied with the rest of its batch, which is being fetched",
		"it will be applied with the rest of its batch, which waits for PATH"},
	ForScan:           {"scan", "the first scan of the folder has to end first", "this machine's own files in PATH are read first"},
	ForRestore:        {"restore", "files have gone back to earlier dates: it waits briefly, in case a backup is being restored", ""},
	ForRules:          {"rules", "its directory may be deleted too: until then its rules apply", ""},
	ForRetry:          {"retry", "it is retried in a moment", ""},
	ForUnstorableName: {"name", "this disk cannot store its name now", ""},
	ForSettling:       {"settling", "it waits until all changes from the peers are received and applied", ""},
	ForUnit:           {"unit", "it waits for the other changes of its repository or database", "it is waiting for PATH to change first"},
	ForRepository:     {"unit", "its git repository is checked for local changes first", ""},
	ForUpload:         {"upload", "its writer is still sending it to a machine without -lazy", ""},
	ForNewFiles: {"replacement", "it is deleted when the peer's new files have arrived, since they may replace it",
		"it is deleted when PATH has arrived, since that may replace it"},
	ForUnsentFiles: {"replacement", "its deletion is sent after the new files that may replace it",
		"its deletion is sent after PATH, since that may replace it"},
	ForLinkTarget: {"target", "it is a link, and waits until its target is complete", "it is a link, and waits for PATH, so that its target is complete"},
	ForLink:       {"target", "it is deleted when a link no longer leads to it", "it is deleted when the link PATH no longer leads to it"},
	ForSuccessor: {"successor", "a directory is renamed when what takes over its name has arrived",
		"a directory is renamed when what takes over its name has arrived, and PATH is still missing"},
}

// Keyword returns the name of a reason for programs. Similar reasons share one.
func (r Reason) Keyword() string { return reasons[r].keyword }

// String describes a reason to a user. Unlike the description of a Wait, it names no path.
func (r Reason) String() string { return reasons[r].text }

// Exists reports whether w is a wait.
func (w Wait) Exists() bool { return w.For != 0 }

// String describes a wait to a user, with its deadline.
func (w Wait) String() string {
	switch {
	case w.For == ForRetry && w.Cause == "" && w.Delay > 0:
		return fmt.Sprintf("the next retry is in %v", w.Delay.Round(time.Millisecond))
	case w.Limit > 0:
		return fmt.Sprintf("%s (at most %v more)", w.Description(), max(w.Limit.Round(time.Second), time.Second))
	}
	return w.Description()
}

// Description is String without the deadline, so it stays the same while the wait lasts.
func (w Wait) Description() string {
	text := w.For.String()
	if w.Cause != "" {
		text = "it waits: " + w.Cause
	} else if withPath := reasons[w.For].withPath; w.Path != "" && withPath != "" {
		text = strings.Replace(withPath, "PATH", w.Path, 1)
	}
	if w.Peer != "" {
		text += ", which " + w.Peer + " holds"
	}
	return text
}
