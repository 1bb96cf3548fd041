package transfer

import (
	"bytes"
	"cmp"

	"resonate/folder"
	"resonate/index"
	"resonate/syncproto"
)

// fetchBatch fetches a batch, and posts the outcome of each job to the owner. It returns the stream's error.
func (r *Receiver) fetchBatch(f *syncproto.Fetcher, batch []*Job) error {
	var wants []syncproto.Want
	var whose []*Job
	failed := make(map[*Job]error)
	for _, j := range batch {
		if err := r.beginFile(j); err != nil {
			failed[j] = err
			continue
		}
		offset := int64(0)
		for _, b := range j.Blocks {
			if !folder.IsHole(b) {
				wants = append(wants, syncproto.Want{Path: j.Named, Content: j.Entry.Content, Offset: offset, Block: b})
				whose = append(whose, j)
			}
			offset += int64(b.Size)
		}
	}
	var err error
	if len(wants) > 0 {
		err = f.Blocks(wants, func(i int, data []byte, err error) error {
			j := whose[i]
			if err == nil && failed[j] == nil {
				err = j.write(data, wants[i].Offset)
				r.Received.Add(int64(len(data)))
				if int64(len(data)) == j.Entry.Size && len(data) <= syncproto.MaxInline {
					j.Data = bytes.Clone(data)
				}
			}
			if err != nil && failed[j] == nil {
				failed[j] = err
			}
			return nil
		})
	}
	disks := make([]index.Disk, len(batch))
	for i, j := range batch {
		disks[i], failed[j] = r.endFile(j, cmp.Or(failed[j], err))
	}
	r.o.Post(func() {
		for i, j := range batch {
			j.Ended(disks[i], failed[j])
		}
	})
	return err
}

// beginFile opens the temporary file of one job in a batch.
func (r *Receiver) beginFile(j *Job) (err error) {
	if err := j.checkList(); err != nil {
		return err
	}
	j.file, err = r.o.Folder.Root.Create("fetch.create", j.Temp+folder.Partial, 0o600)
	return err
}
