package transfer

import (
	"cmp"
	"errors"
	"fmt"
	"syscall"

	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/diskspace"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/sys/errkind"
	"resonate/syncproto"
)

// checkList verifies that the block list matches the entry.
func (j *Job) checkList() error {
	if j.Blocks.Root() != j.Entry.Content || j.Blocks.Size() != j.Entry.Size {
		return fmt.Errorf("block list of %.200q: %w", j.Path, syncproto.ErrWrongHash)
	}
	return nil
}

// In a pool of disks, such as mergerfs makes, the folder's temporary directory is on one disk and a file may belong on
// another. So if that directory takes no more, the temporary file is written beside the file's path.

// mayFitElsewhere reports whether an error may concern only one disk of a pool.
func mayFitElsewhere(err error) bool {
	_, refused := errors.AsType[*diskspace.FullError](err) // that counts all disks
	return !refused && errkind.Is(err, syscall.ENOSPC, syscall.EROFS)
}

// tempBeside returns a new temporary name in the directory of a job's path. Only folder.Partial may be added to it.
func (r *Receiver) tempBeside(j *Job) string {
	dir, _ := merkle.SplitPath(j.Path)
	return r.o.Folder.TempIn(dir)
}

func (j *Job) isBeside() bool { return folder.IsBeside(j.Temp) }

// create creates the temporary file of a job.
func (r *Receiver) create(j *Job) (err error) {
	createAt := func(temp string) error {
		file, err := r.o.Folder.Root.Create("fetch.create", temp+folder.Partial, 0o600)
		if err == nil {
			j.Temp, j.file = temp, file
		}
		return err
	}
	if r.limits.of(j.Path).tryBeside && createAt(r.tempBeside(j)) == nil {
		return nil
	}
	if err = createAt(j.Temp); mayFitElsewhere(err) && createAt(r.tempBeside(j)) == nil {
		return nil
	}
	return err
}

// writeBehind is the number of bytes after which writeback of a file is started. The final flush then has little left
// to wait for.
const writeBehind = 4 << 20

// write writes verified data at an offset. All blocks that are fetched or copied into a temporary file go through it.
func (j *Job) write(data []byte, offset int64) error {
	if err := j.room.Use(int64(len(data))); err != nil {
		return err
	}
	if offset/writeBehind != (offset+int64(len(data)))/writeBehind {
		defer safefs.StartWriting(j.file)
	}
	if j.dense {
		_, err := j.file.WriteAt(data, offset)
		return err
	}
	return folder.WriteSparse(j.file, data, offset)
}

// endFile closes the temporary file of a job, and sets the metadata of a complete one. The file keeps the suffix
// folder.Partial until it replaces another, since no user has written to it. After an error endFile removes the file,
// unless it holds blocks of a large file.
func (r *Receiver) endFile(j *Job, err error) (disk index.Disk, _ error) {
	j.room.Release()
	if j.file == nil {
		return disk, err
	}
	var patch *historydir.Patch
	if j.IsLong() {
		patch = j.long.own.patch
	}
	if err == nil && patch == nil {
		disk, err = r.o.Folder.SetMetadata(j.file, j.Entry)
	}
	err = errors.Join(err, j.file.Close())
	if err == nil {
		err = r.mayHandOver()
	}
	if err == nil {
		j.Temp, j.Patch = j.Temp+folder.Partial, patch
		return disk, nil
	}
	if !j.hasSome() {
		r.removePartial(j.Temp + folder.Partial)
	}
	return disk, err
}

// mayHandOver returns an error if the owner would not take a complete file, as after shutdown.
func (r *Receiver) mayHandOver() error { return cmp.Or(r.o.Folder.Root.At("fetch.whole"), r.ctx.Err()) }
