package transfer

import (
	"bytes"
	"cmp"

	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/syncproto"
)

// A batchFile is the state of one job in a batch.
type batchFile struct {
	*Job
	disk index.Disk // of a file that was written at once; zero: it was not
	err  error
}

// fetchBatch fetches a batch, and posts the outcome of each job to the owner. It returns the stream's error.
func (r *Receiver) fetchBatch(q *jobQueue, s blockStream, w *work) error {
	var wants []syncproto.Want
	var whose []*batchFile // for each want
	files := make([]batchFile, len(w.batch))
	for n, j := range w.batch {
		f := &files[n]
		if f.Job = j; j.isRationed(s) {
			if f.err = r.admit(j, j.Entry.Size); f.err != nil {
				continue
			}
		}
		if f.err = r.beginFile(j); f.err != nil {
			continue
		}
		offset, blocks := int64(0), j.Blocks
		if len(blocks) == 0 { // the whole file, which saves the round trip for its list
			blocks = merkle.BlockList{{Size: uint32(j.Entry.Size)}}
		}
		for _, b := range blocks {
			if !folder.IsHole(b) {
				wants = append(wants, syncproto.Want{Path: j.Named, Content: j.Entry.Content, Offset: offset, Block: b})
				whose = append(whose, f)
			}
			offset += int64(b.Size)
		}
	}
	old := r.openOldVersions()
	defer old.close()
	err := s.fetch(wants, func(i int) []byte { return old.read(whose[i].Job) }, func(i int, data []byte, sent int, err error) error {
		q.arrived(w, len(data))
		f := whose[i]
		if f.err = cmp.Or(f.err, err); f.err == nil {
			r.Received.Add(int64(sent))
			f.err = r.writeBlock(f, data, &wants[i])
		}
		return nil
	})
	r.endBatch(w.batch, func(n int) (index.Disk, error) { return r.endBatchFile(&files[n], cmp.Or(files[n].err, err)) })
	return err
}

// writeBlock writes a verified block of a file in a batch.
func (r *Receiver) writeBlock(f *batchFile, data []byte, w *syncproto.Want) error {
	if f.file != nil {
		return f.write(data, w.Offset)
	}
	if f.Blocks = (merkle.BlockList{w.Block}); w.Block.Hash.IsZero() {
		f.Blocks = merkle.BlocksIn(data)
	}
	if len(data) <= syncproto.MaxInline {
		f.Data = bytes.Clone(data)
	}
	disk, err := r.writeWhole(f.Job, data)
	if err == nil {
		f.disk = disk
	}
	return err
}

// endBatchFile is endFile for a file that may have been written at once.
func (r *Receiver) endBatchFile(f *batchFile, err error) (index.Disk, error) {
	if f.disk.Kind == 0 {
		return r.endFile(f.Job, err)
	}
	f.room.Release()
	if err == nil {
		err = r.mayHandOver()
	}
	if err != nil {
		r.removePartial(f.Temp)
	}
	return f.disk, err
}

// endBatch calls finish for each job of a batch, and then posts all outcomes to the owner.
func (r *Receiver) endBatch(batch []*Job, finish func(n int) (index.Disk, error)) {
	disks, errs := make([]index.Disk, len(batch)), make([]error, len(batch))
	for n := range batch {
		disks[n], errs[n] = finish(n)
		r.limits.note(batch[n], errs[n])
	}
	r.o.Post(func() {
		for n, j := range batch {
			j.Ended(disks[n], errs[n])
		}
	})
}

// FitsOneRequest reports whether j has no block list, and is small enough to be fetched in a batch without one.
func (j *Job) FitsOneRequest() bool { return len(j.Blocks) == 0 && j.Entry.Size <= merkle.MaxBlock }

// comesAtOnce reports whether one reply brings the whole content of a job in a batch.
func (j *Job) comesAtOnce() bool {
	return len(j.Blocks) == 0 || len(j.Blocks) == 1 && !folder.IsHole(j.Blocks[0])
}

// beginFile claims room for one job in a batch. It opens the temporary file, unless that is written at once.
func (r *Receiver) beginFile(j *Job) (err error) {
	if err := j.checkList(); err != nil && !j.FitsOneRequest() {
		return err
	}
	if err := r.claimTested(j, j.Entry.Size); err != nil || j.comesAtOnce() {
		return err
	}
	return r.create(j)
}
