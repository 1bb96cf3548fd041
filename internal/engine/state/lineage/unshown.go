package lineage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"resonate/merkle"
	"resonate/pkg/fs/durable"
)

// This file knows which of a node's versions no direct peer can have: those made since the last session.

// A SentLimit is the last stamp that a peer may have been shown. Its file exists only between sessions, so a crash
// cannot leave it too low. It belongs to a replica's loop.
type SentLimit struct {
	file  string
	stamp merkle.Stamp
	saved bool
}

// LoadSentLimit reads the limit in a state directory. Without one, it is at stamp.
func LoadSentLimit(state string, stamp merkle.Stamp) *SentLimit {
	l := &SentLimit{file: filepath.Join(state, "shown"), stamp: stamp}
	text, err := os.ReadFile(l.file)
	l.saved = !errors.Is(err, fs.ErrNotExist)
	if n, err := strconv.ParseUint(string(text), 10, 63); err == nil {
		l.stamp = merkle.Stamp(n)
	}
	return l
}

// Raise must be called with the node's last stamp when a session begins, and when it ends.
func (l *SentLimit) Raise(stamp merkle.Stamp) error {
	if l.stamp = stamp; !l.saved {
		return nil
	}
	if err := durable.Remove(l.file); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("note that a peer is connected: %w", err)
	}
	l.saved = false
	return durable.SyncDir(filepath.Dir(l.file))
}

// Keep returns the limit, and saves it for the next run. There must be no session.
func (l *SentLimit) Keep() merkle.Stamp {
	if !l.saved {
		l.saved = true
		_ = durable.ReplaceFile(l.file, fmt.Append(nil, uint64(l.stamp))) // else the next run counts all as shown
	}
	return l.stamp
}
