package transfer

import (
	"os"
	"slices"

	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// begins reports whether list starts with the known blocks of p.
func (p *PartialDownload) begins(list merkle.BlockList) bool {
	return len(p.list) <= len(list) && slices.Equal(p.list, list[:len(p.list)])
}

// openPart opens the temporary file of a long job. It reuses the partial download if that has the same content, and
// marks its blocks in have. Otherwise it creates a new file, which may start as a clone.
func (r *Receiver) openPart(j *Job, have []bool) error {
	own := &j.long.own
	if p := own.Kept; p != nil && p.begins(j.Blocks) {
		file, err := r.o.Folder.Root.Reopen("fetch.reopen", p.temp+folder.Partial)
		switch {
		case err != nil: // its blocks may still be copied, and PartialDownloads.Keep removes it
		case r.adoptPart(j, p, file, have):
			j.Temp, j.file, j.dense, own.Kept = p.temp, file, !p.sparse, nil
			err := file.Truncate(j.Entry.Size)
			for i, hole := range folder.HolesOf(file, j.Blocks) {
				have[i] = have[i] || hole
			}
			return err
		default:
			_ = file.Close() // read-only
		}
	}
	if err := r.create(j); err != nil {
		return err
	}
	return r.cloneOld(j, have)
}

// adoptPart marks the blocks of a job that are already at the right offset in a partial download. If a file of unknown
// content has none, adoptPart splits it into blocks, because it may hold an earlier version.
func (r *Receiver) adoptPart(j *Job, p *PartialDownload, file *os.File, have []bool) bool {
	if p.list != nil {
		copy(have, p.have)
		return true
	}
	r.checkInPlace(j.Blocks, file, have)
	if slices.Contains(have, true) {
		return true
	}
	info, err := safefs.Fstat(file)
	if err == nil {
		p.list, err = r.o.Folder.SplitLong(r.o.Folder.Reader(r.ctx, file, false), info.Size, nil)
	}
	if err != nil {
		p.list = nil
	}
	p.have = slices.Repeat([]bool{true}, len(p.list))
	return false
}

// checkInPlace marks the blocks of list that file has at the right offset.
func (r *Receiver) checkInPlace(list merkle.BlockList, file *os.File, have []bool) {
	offsets := offsetsOf(list)
	copy(have, folder.HolesOf(file, list))
	inParallel(len(list), func(buf []byte, i int) bool {
		if have[i] {
			return true
		}
		data := buf[:list[i].Size]
		_, err := file.ReadAt(data, offsets[i])
		have[i] = err == nil && merkle.HashBlock(data) == list[i].Hash
		return r.ctx.Err() == nil
	})
}
