package transfer

import (
	"resonate/pkg/fs/diskspace"
	"resonate/pkg/fs/safefs"
)

// claimRoom sets aside the bytes that a job has to write, or fails with a diskspace.FullError.
func (r *Receiver) claimRoom(j *Job, bytes int64) (err error) {
	if j.room, err = r.room.Claim(diskspace.Need{Bytes: bytes}); err == nil {
		return nil
	}
	if old, statErr := r.o.Folder.Root.Lstat(j.Path); statErr == nil && old.Kind == safefs.File && old.Size >= j.Entry.Size {
		j.room, err = r.room.Claim(diskspace.Need{Bytes: bytes, Frees: true})
	}
	return err
}

// toWrite returns the bytes of the blocks that a long job fetches and copies. Holes, clones and what a patch or a
// partial download has take no room.
func (j *Job) toWrite(fetched []int, copied ...[]blockCopy) (bytes int64) {
	for _, i := range fetched {
		bytes += int64(j.Blocks[i].Size)
	}
	for _, list := range copied {
		for _, c := range list {
			bytes += int64(j.Blocks[c.block].Size)
		}
	}
	return bytes
}
