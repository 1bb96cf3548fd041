package transfer

import (
	"errors"
	"fmt"

	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
)

// ErrOtherBytes means that the content included in an announcement does not match the announced version.
var ErrOtherBytes = errors.New("the attached content belongs to another version")

// PutSmall queues a job with complete content for WriteSmall. It returns false if the Receiver is closed.
func (r *Receiver) PutSmall(j *Job) bool { return r.local.put(j) }

// WriteSmall writes the jobs of PutSmall until the Receiver is closed.
func (r *Receiver) WriteSmall() {
	for w := r.local.take(true); w != nil; w = r.local.take(true) {
		r.endBatch(w.batch, func(n int) (index.Disk, error) { return r.writeSmall(w.batch[n]) })
	}
}

// writeSmall writes one file. The file keeps the suffix folder.Partial until it replaces another. If nothing exists at
// its path, it is renamed there directly.
func (r *Receiver) writeSmall(j *Job) (disk index.Disk, err error) {
	if j.Blocks, err = ListOfSmall(j.Path, j.Entry, j.Data); err != nil {
		return disk, err
	}
	if err := r.claimRoom(j, j.Entry.Size); err != nil {
		return disk, err
	}
	defer j.room.Release()
	if err := j.room.Use(j.Entry.Size); err != nil {
		return disk, err
	}
	j.Temp += folder.Partial
	disk, made, err := r.o.Folder.WriteWhole(j.Temp, j.Entry, j.Data)
	if err != nil && made {
		r.removePartial(j.Temp)
	}
	return disk, err
}

// ListOfSmall returns the block list of a small file, if data matches its entry.
func ListOfSmall(path string, e *merkle.Entry, data []byte) (merkle.BlockList, error) {
	list := merkle.BlocksIn(data)
	if list.Root() != e.Content || list.Size() != e.Size {
		return nil, fmt.Errorf("%s: %w", path, ErrOtherBytes)
	}
	return list, nil
}

// BlocksIn returns the block list of data.
func BlocksIn(data []byte) merkle.BlockList { return merkle.BlocksIn(data) }
