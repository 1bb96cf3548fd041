package transfer

import (
	"cmp"
	"errors"
	"fmt"

	"resonate/folder"
	"resonate/index"
	"resonate/syncproto"
)

// checkList checks that the block list is that of the entry.
func (j *Job) checkList() error {
	if j.Blocks.Root() != j.Entry.Content || j.Blocks.Size() != j.Entry.Size {
		return fmt.Errorf("block list of %.200q: %w", j.Path, syncproto.ErrWrongHash)
	}
	return nil
}

// write puts data that was checked in its place: all that is fetched or copied into a temporary file goes through here.
func (j *Job) write(data []byte, offset int64) error {
	if j.dense {
		_, err := j.file.WriteAt(data, offset)
		return err
	}
	return folder.WriteSparse(j.file, data, offset)
}

// endFile gives a complete temporary file its metadata. It keeps the name of a partial one until it displaces something, as nobody has written to it. Of
// any other, that of a long file stays if something is in it.
func (r *Receiver) endFile(j *Job, err error) (disk index.Disk, _ error) {
	if j.file == nil {
		return disk, err
	}
	if err == nil {
		disk, err = r.o.Folder.Dress(j.file, j.Entry)
	}
	err = errors.Join(err, j.file.Close())
	if err == nil {
		err = cmp.Or(r.o.Folder.Root.At("fetch.whole"), r.ctx.Err()) // after the end nobody takes it any more
	}
	if err == nil {
		j.Temp += folder.Partial
		return disk, nil
	}
	if !j.hasSome() {
		r.removePartial(j.Temp + folder.Partial)
	}
	return disk, err
}
