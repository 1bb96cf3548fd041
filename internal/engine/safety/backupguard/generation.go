// Package backupguard notices that the folder or the state was replaced by an older copy, and decides what the
// differences between the two then mean. Without it they would look like a user's edits, and would roll back the newer
// work on all other nodes.
//
// The folder and the index both store a generation, which grows with each commit. A backup of either brings back an
// older one. That is the only evidence: package firstscan deals with a backup of the user's files alone.
//
// detect.go decides whether the folder is an old copy, and Judge what each difference then means.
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

// A generation is what the folder knows of the last commit of the index. Times are in nanoseconds since 1970.
type generation struct {
	Number uint64
	Time   int64 // of the commit
	Synced int64 // when a peer last had all of this node's changes
}

// writeLag is how much later than its Time the generation file is dated, unless a copy has changed its mtime.
const writeLag = 50 * time.Millisecond

// generationFormat has a fixed length, so that the file can be overwritten in place. Its last field is the inode of the
// file itself, which a copy does not keep.
const generationFormat = "%020d %020d %020d %020d\n"

// writeGenerationNow is writeGeneration for a generation of this moment. It writes again if the machine has stalled
// meanwhile: a file that is dated much later than its Time looks like a copy that has not kept its dates.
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
	if info, err := root.Lstat(folder.GenerationPath); err == nil && info.Links > 1 { // a snapshot by cp -al keeps its own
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

// A stored generation is one that was found in the folder. Its Number is 0 if there is none.
type stored struct {
	generation
	info     safefs.Info
	replaced bool // the file is another one than was written
	touched  bool // it is replaced, or its times or attributes were set since
}

// undated reports whether the file has lost its mtime.
func (s stored) undated() bool { return s.info.MTime > s.Time+int64(writeLag) }

// rounded reports whether the file's mtime was cut to whole seconds, on a disk that keeps fractions.
func (s stored) rounded() bool {
	return s.info.MTime%int64(time.Second) == 0 && s.info.CTime%int64(time.Second) != 0
}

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
