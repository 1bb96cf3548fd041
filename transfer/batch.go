package transfer

import (
	"bytes"
	"cmp"

	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/syncproto"
)

// fetchBatch fetches a batch, and posts the outcome of each job to the owner. It returns the stream's error.
func (r *Receiver) fetchBatch(q *jobQueue, s blockStream, w *work) error {
	batch := w.batch
	var wants []syncproto.Want
	var whose []int // for each want, the index of its job
	failed := make([]error, len(batch))
	for n, j := range batch {
		if failed[n] = r.beginFile(j); failed[n] != nil {
			continue
		}
		offset, blocks := int64(0), j.Blocks
		if len(blocks) == 0 { // the whole file, which saves the round trip for its list
			blocks = merkle.BlockList{{Size: uint32(j.Entry.Size)}}
		}
		for _, b := range blocks {
			if !folder.IsHole(b) {
				wants = append(wants, syncproto.Want{Path: j.Named, Content: j.Entry.Content, Offset: offset, Block: b})
				whose = append(whose, n)
			}
			offset += int64(b.Size)
		}
	}
	old := func(i int) []byte { return r.oldVersion(batch[whose[i]]) }
	err := s.fetch(wants, old, func(i int, data []byte, sent int, err error) error {
		n, j := whose[i], batch[whose[i]]
		q.arrived(w, len(data))
		if err == nil && failed[n] == nil {
			err = j.write(data, wants[i].Offset)
			r.Received.Add(int64(sent))
			if len(j.Blocks) == 0 {
				j.Blocks = merkle.BlocksIn(data)
			}
			if int64(len(data)) == j.Entry.Size && len(data) <= syncproto.MaxInline {
				j.Data = bytes.Clone(data)
			}
		}
		failed[n] = cmp.Or(failed[n], err)
		return nil
	})
	r.endBatch(batch, func(n int) (index.Disk, error) { return r.endFile(batch[n], cmp.Or(failed[n], err)) })
	return err
}

// endBatch calls finish for each job of a batch, and then posts all outcomes to the owner.
func (r *Receiver) endBatch(batch []*Job, finish func(n int) (index.Disk, error)) {
	disks, errs := make([]index.Disk, len(batch)), make([]error, len(batch))
	for n := range batch {
		disks[n], errs[n] = finish(n)
	}
	r.o.Post(func() {
		for n, j := range batch {
			j.Ended(disks[n], errs[n])
		}
	})
}

// FitsOneRequest reports whether j has no block list, and is small enough to be fetched in a batch without one.
func (j *Job) FitsOneRequest() bool { return len(j.Blocks) == 0 && j.Entry.Size <= merkle.MaxBlock }

// beginFile opens the temporary file of one job in a batch.
func (r *Receiver) beginFile(j *Job) (err error) {
	if err := j.checkList(); err != nil && !j.FitsOneRequest() {
		return err
	}
	if err := r.claimRoom(j, j.Entry.Size); err != nil {
		return err
	}
	j.file, err = r.o.Folder.Root.Create("fetch.create", j.Temp+folder.Partial, 0o600)
	return err
}
