package quorum

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"resonate/pkg/fs/safefs"
)

// This file locates a log's directory, and recognizes a log that was copied or moved. Such a log may be outdated, so
// Quorum.resume discards it.

// A logIdentity identifies the file in which a log stores its votes. A copy of the log has another identity.
type logIdentity struct{ device, inode uint64 }

// same reports whether two identities are of the same file. It ignores the device number, which may change with each
// mount. A copy that happens to get its original's inode number on another disk is detected by the peers, like one that
// was restored in place.
func (p logIdentity) same(q logIdentity) bool { return p.inode == q.inode }

const (
	logPrefix = "log-"
	votesFile = "wal-meta.db" // as raft-wal calls it
)

func logDir(dir string, id LogID) string { return filepath.Join(dir, logPrefix+id.String()) }

// identityOf returns the identity of the log in dir.
func identityOf(dir string) (logIdentity, error) {
	info, err := safefs.StatPath(filepath.Join(dir, votesFile))
	if err != nil {
		return logIdentity{}, fmt.Errorf("inspect lock log: %w", err)
	}
	return logIdentity{info.Device, info.Inode}, nil
}

// removeOtherLogs removes all logs in dir except keep. They belong to discarded tables, or are old copies.
func removeOtherLogs(dir string, keep LogID) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("list lock logs: %w", err)
	}
	for _, e := range entries {
		name := e.Name()
		if !strings.HasPrefix(name, logPrefix) || name == filepath.Base(logDir(dir, keep)) {
			continue
		}
		if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
			return fmt.Errorf("remove an earlier lock log: %w", err)
		}
	}
	return nil
}
