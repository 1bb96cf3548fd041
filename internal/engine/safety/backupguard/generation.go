// Package backupguard notices that the folder or the state was replaced by an older copy, and decides what the
// differences between the two then mean. Without it they would look like a user's edits, and would roll back the newer
// work on all other nodes.
//
// The folder and the index both store a generation, a number that grows with each commit of changes. A backup of either
// brings back an older one. That is the only evidence: package firstscan deals with a backup of the user's files alone.
// A Guard goes through these states:
//
//  1. No mismatch. Advance writes the next generation to the folder before the index is committed (guard.go).
//  2. A mismatch is found, at the start (detect.go) or while the daemon runs (live.go). It is committed to the index
//     before the old generation is overwritten, so a crash cannot destroy the evidence.
//  3. The folder is scanned, and Judge classifies each difference (judge.go): it is published as an edit, replaced by
//     the synced version, or held for the user.
//  4. When no difference is held any more, the replica calls End.
package backupguard

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"resonate/internal/folder"
	"resonate/pkg/fs/safefs"
)

// This file reads and writes the generation file in the folder. The file's own inode and times show whether it is the
// original or a copy, and how exact the copy is.

// A generation identifies the last commit of the index, as stored in the folder. Times are in nanoseconds since 1970.
type generation struct {
	Number uint64
	Time   int64 // when the commit was made
	Synced int64 // when a peer last had all of this node's changes
}

// writeLag is how much later than its Time the mtime of the generation file may be. A later mtime was set by a copy.
const writeLag = 50 * time.Millisecond

// generationFormat has a fixed length, so that the file can be overwritten in place. Its last field is the inode of the
// file itself, which a copy does not keep.
const generationFormat = "%020d %020d %020d %020d\n"

// writeGenerationNow writes the folder's generation file with the current time. If the write took longer than writeLag,
// it writes again, because the file would otherwise look like a copy that has not kept its mtime.
func writeGenerationNow(root *safefs.Root, number uint64, synced int64) (err error) {
	for range 4 {
		now := time.Now()
		err = writeGeneration(root, generation{Number: number, Time: now.UnixNano(), Synced: synced})
		if err != nil || time.Since(now) <= writeLag {
			break
		}
	}
	return err
}

// writeGeneration stores g in the folder. It does not sync: the caller syncs the folder before it commits the index, so
// the folder is never behind the index after a loss of power.
func writeGeneration(root *safefs.Root, g generation) error {
	if info, err := root.Lstat(folder.GenerationPath); err == nil && info.Links > 1 { // a snapshot shares the inode
		if err := root.Remove("commit.generation", folder.GenerationPath); err != nil {
			return err
		}
	}
	f, err := root.Reopen("commit.generation", folder.GenerationPath)
	if errors.Is(err, fs.ErrNotExist) {
		f, err = root.Create("commit.generation", folder.GenerationPath, 0o600)
	}
	if err != nil {
		return err
	}
	info, err := root.Lstat(folder.GenerationPath)
	if err == nil {
		_, err = fmt.Fprintf(f, generationFormat, g.Number, g.Time, g.Synced, info.Inode)
	}
	return errors.Join(err, f.Close())
}

// stored is a generation as it was read from the folder, with the metadata of its file. Number is 0 if there is none.
type stored struct {
	generation
	info     safefs.Info
	replaced bool // the file is a copy: its inode or its creation time differs
	touched  bool // the file is a copy, or its times or attributes were set since
}

// undated reports whether the file is a copy that has not kept the original's mtime.
func (s stored) undated() bool { return s.info.MTime > s.Time+int64(writeLag) }

// rounded reports whether the file's mtime was cut to whole seconds, on a disk that keeps fractions.
func (s stored) rounded() bool {
	return s.info.MTime%int64(time.Second) == 0 && s.info.CTime%int64(time.Second) != 0
}

// read reads the folder's generation file. It returns the zero value if that is missing or unreadable.
func read(root *safefs.Root) (s stored) {
	f, err := root.OpenFile(folder.GenerationPath)
	if err != nil {
		return stored{}
	}
	defer f.Close()
	var inode uint64
	if s.generation, inode, err = parse(bufio.NewReaderSize(f, 256)); err != nil {
		return stored{}
	}
	if s.info, err = root.Lstat(folder.GenerationPath); err != nil {
		return stored{}
	}
	born, _ := root.BirthTime(folder.GenerationPath) // a copy may get the same inode number
	s.replaced = s.info.Inode != inode || born > s.Time+int64(writeLag)
	s.touched = s.replaced || s.info.CTime != s.info.MTime
	return s
}

func parse(r io.Reader) (g generation, inode uint64, err error) {
	_, err = fmt.Fscanf(io.LimitReader(r, 128), "%d %d %d %d\n", &g.Number, &g.Time, &g.Synced, &inode)
	return g, inode, err
}
