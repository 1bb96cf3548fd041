package replica

import (
	"errors"
	"fmt"

	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
)

// smallWriters write files whose bytes came with their announcements, beside the loop.
const smallWriters = 2

// errOtherBytes tells that the bytes that came with an announcement are not those of the version announced.
var errOtherBytes = errors.New("the bytes that came along are another version's")

// writeSmallFrom writes the files of a queue, each of which has all its bytes, until the queue is closed.
func (r *Replica) writeSmallFrom(q *jobQueue) {
	for {
		w := q.take(true)
		if w == nil {
			return
		}
		batch := w.batch
		disks := make([]index.Disk, len(batch))
		errs := make([]error, len(batch))
		for i, j := range batch {
			disks[i], errs[i] = r.writeSmall(j)
		}
		r.post(func() {
			for i, j := range batch {
				r.fetched(j, disks[i], errs[i])
			}
		})
	}
}

// writeSmall writes one file. It keeps the name of a partial one until it displaces something: where nothing stands, it
// goes in under that.
func (r *Replica) writeSmall(j *fetchJob) (disk index.Disk, err error) {
	if j.blocks, err = listOfSmall(j.path, j.entry, j.data); err != nil {
		return disk, err
	}
	j.temp += folder.Partial
	disk, made, err := r.folder.WriteWhole(j.temp, j.entry, j.data)
	if err != nil && made {
		if gone := r.root.Remove("fetch.remove", j.temp); gone != nil && !folder.Absent(gone) {
			r.post(func() { r.leave(j.temp, "", gone) })
		}
	}
	return disk, err
}

// listOfSmall returns the block list of a small file, if data is what its entry says.
func listOfSmall(path string, e *merkle.Entry, data []byte) (merkle.BlockList, error) {
	list := blocksIn(data)
	if list.Root() != e.Content || list.Size() != e.Size {
		return nil, fmt.Errorf("%s: %w", path, errOtherBytes)
	}
	return list, nil
}

// blocksIn returns the block list of a file that has these bytes.
func blocksIn(data []byte) merkle.BlockList {
	list := merkle.BlockList{}
	for len(data) > 0 {
		n := merkle.Cut(data)
		list = append(list, merkle.Block{Hash: merkle.HashBlock(data[:n]), Size: uint32(n)})
		data = data[n:]
	}
	return list
}
