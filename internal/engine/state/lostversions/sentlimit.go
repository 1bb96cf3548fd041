package lostversions

import (
	"fmt"

	"resonate/internal/folder/statefile"
	"resonate/merkle"
	"resonate/pkg/fs/durable"
)

// This file knows which of a node's versions no other node can have: those made since the last session or upload.

// A SentLimit is the last stamp that a peer may have been shown. Its file exists only between sessions, so a crash
// cannot leave it too low. It belongs to a replica's loop.
type SentLimit struct {
	state  string
	stamp  merkle.Stamp
	exists bool // the file does
	saved  bool // it has the stamp
}

const sentLimitFormat = "up to %d"

// LoadSentLimit reads the limit in a state directory. Without one, it is at stamp.
func LoadSentLimit(state string, stamp merkle.Stamp) *SentLimit {
	l := &SentLimit{state: state, stamp: stamp}
	text, err := statefile.Shown.Read(state)
	l.exists = text != nil || err != nil
	if _, err := fmt.Sscanf(string(text), sentLimitFormat, &stamp); err == nil {
		l.stamp, l.saved = stamp, true
	}
	return l
}

// Raise must be called with the node's last stamp before its tree is shown, and when the last session has ended.
func (l *SentLimit) Raise(stamp merkle.Stamp) error {
	if l.stamp = max(l.stamp, stamp); !l.exists {
		return nil
	}
	if err := statefile.Shown.Remove(l.state); err != nil {
		return fmt.Errorf("note that changes leave this machine: %w", err)
	}
	l.exists, l.saved = false, false
	return durable.SyncDir(l.state)
}

// Keep saves the limit for the next run. There must be no session.
func (l *SentLimit) Keep() {
	if !l.saved {
		l.exists, l.saved = true, true
		_ = statefile.Shown.Write(l.state, fmt.Appendf(nil, sentLimitFormat, l.stamp)) // else the next run counts all as shown
	}
}

// Heard returns the limit, or a later stamp of self that one of the members is known to have seen.
func (l *SentLimit) Heard(self merkle.NodeID, members map[merkle.NodeID]merkle.Vector) merkle.Stamp {
	heard := l.stamp
	for _, seen := range members {
		heard = max(heard, seen.Of(self))
	}
	return heard
}
