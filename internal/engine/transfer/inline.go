package transfer

import (
	"errors"
	"fmt"

	"resonate/internal/folder"
	"resonate/internal/folder/index"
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

// writeSmall writes the content that has come with an announcement.
func (r *Receiver) writeSmall(j *Job) (disk index.Disk, err error) {
	if j.Blocks, err = ListOfSmall(j.Path, j.Entry, j.Data); err != nil {
		return disk, err
	}
	if err := r.claimRoom(j, j.Entry.Size); err != nil {
		return disk, err
	}
	defer j.room.Release()
	return r.writeWhole(j, j.Data)
}

// writeWhole writes the temporary file of a job from its verified content. A file that replaces none keeps the suffix
// folder.Partial until it is renamed to its path.
func (r *Receiver) writeWhole(j *Job, data []byte) (index.Disk, error) {
	if err := j.room.Use(j.Entry.Size); err != nil {
		return index.Disk{}, err
	}
	if j.Replaces {
		j.Temp = HashedName(j.Temp, j.Entry.Content)
	} else {
		j.Temp += folder.Partial
	}
	write := func(temp string) (index.Disk, error) {
		disk, made, err := r.o.Folder.WriteWhole(temp, j.Entry, data)
		if err != nil && made {
			r.removePartial(temp)
		}
		return disk, err
	}
	disk, err := write(j.Temp)
	if mayFitElsewhere(err) {
		beside := r.tempBeside(j) + folder.Partial
		if disk, err := write(beside); err == nil {
			j.Temp = beside
			return disk, nil
		}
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
