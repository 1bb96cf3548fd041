package transfer

import (
	"cmp"
	"os"
	"runtime"
	"sync"
	"sync/atomic"

	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
	"resonate/merkle"
)

// ownPlaces lists where blocks of a file may be on the local disk. Each block is verified as it is copied, because the
// file that holds it may be changing. For cloned blocks, see reflink.go.
type ownPlaces struct {
	LocalSources
	files []*os.File        // open
	patch *historydir.Patch // nil: the temporary file gets all blocks
	old   oldFile
}

// close closes the files that were opened for copying.
func (o *ownPlaces) close() {
	for _, f := range o.files {
		_ = f.Close() // read-only
	}
	o.files = nil
}

// A blockCopy is a block of a large file that is on the local disk.
type blockCopy struct {
	block int
	from  *os.File
	at    int64
	first int // if from is the temporary file itself: the block to copy
}

// matchOwn opens the temporary file of a long job, if possible that of an earlier attempt. It decides which blocks to
// copy and which to fetch. A repeated block is fetched once, and repeats lists its later copies.
func (r *Receiver) matchOwn(j *Job) (copies, repeats []blockCopy, todo []int, err error) {
	have := make([]bool, len(j.Blocks))
	if err := r.openPart(j, have); err != nil {
		return nil, nil, nil, err
	}
	patch := r.planPatch(j, have)
	j.long.own.patch = patch
	for i, b := range j.Blocks {
		have[i] = have[i] || (!j.dense && folder.IsHole(b))
	}
	j.long.offsets = offsetsOf(j.Blocks)
	j.long.mu.Lock()
	j.long.have = have
	j.long.mu.Unlock()
	places := j.ownBlocks(r)
	r.addKept(j, j.long.own.Former, places, have)
	r.addKept(j, j.Path, places, have)
	for i, b := range j.Blocks {
		c, ok := places[b.Hash]
		c.block = i
		switch {
		case patch != nil && patch.Has(i):
		case have[i]:
			if !ok {
				places[b.Hash] = blockCopy{first: i, from: j.file, at: j.long.offsets[i]}
			}
		case ok && c.from == j.file && !have[c.first]:
			repeats = append(repeats, c)
		case ok:
			copies = append(copies, c)
		default:
			places[b.Hash] = blockCopy{first: i, from: j.file, at: j.long.offsets[i]}
			todo = append(todo, i)
		}
	}
	return copies, repeats, todo, nil
}

// ownBlocks returns the local position of blocks, by hash.
func (j *Job) ownBlocks(r *Receiver) map[merkle.Hash]blockCopy {
	own := &j.long.own
	places := make(map[merkle.Hash]blockCopy)
	add := func(path string, list merkle.BlockList, has func(int) bool) *os.File {
		if path == "" || len(list) == 0 {
			return nil
		}
		f, err := r.o.Folder.Root.OpenFile(path)
		if err != nil { // its blocks are fetched
			return nil
		}
		own.add(f, list, places, has)
		return f
	}
	all := func(int) bool { return true }
	add(own.Twin, j.Blocks, all)
	own.old.choose(add(j.Path, own.Base, all), own.Base, j.Blocks)
	if own.Former != "" {
		list, _ := r.o.Blocks(own.Former) // after an error, more data is fetched
		own.old.choose(add(own.Former, list, all), list, j.Blocks)
	}
	if p := own.Kept; p != nil {
		add(p.temp+folder.Partial, p.list, func(i int) bool { return p.have[i] })
	}
	return places
}

// add adds to places the blocks of f for which has is true. list holds all blocks of f. o.close closes f.
func (o *ownPlaces) add(f *os.File, list merkle.BlockList, places map[merkle.Hash]blockCopy, has func(int) bool) {
	o.files = append(o.files, f)
	for i, at := range offsetsOf(list) {
		if _, ok := places[list[i].Hash]; !ok && has(i) {
			places[list[i].Hash] = blockCopy{from: f, at: at}
		}
	}
}

// copyOwn copies blocks from the local disk. It returns those that are no longer there.
func (r *Receiver) copyOwn(j *Job, copies []blockCopy) (missed []int, err error) {
	done, errs := make([]bool, len(copies)), make([]error, len(copies))
	inParallel(len(copies), func(buf []byte, i int) bool {
		if errs[i] = r.ctx.Err(); errs[i] == nil {
			done[i], errs[i] = j.copyBlock(copies[i], buf[:j.Blocks[copies[i].block].Size])
		}
		return errs[i] == nil
	})
	for i, c := range copies {
		if !done[i] {
			missed = append(missed, c.block)
		}
	}
	return missed, cmp.Or(errs...)
}

// copyBlock copies one block if its hash matches. It returns only write errors.
func (j *Job) copyBlock(c blockCopy, buf []byte) (ok bool, err error) {
	if _, err := c.from.ReadAt(buf, c.at); err != nil || merkle.HashBlock(buf) != j.Blocks[c.block].Hash {
		return false, nil
	}
	if err := j.write(buf, j.long.offsets[c.block]); err != nil {
		return false, err
	}
	j.long.got(c.block, 0)
	return true, nil
}

// inRow is how many consecutive blocks a goroutine takes at a time.
const inRow = 16

// blockBuffers hold one block each.
var blockBuffers = sync.Pool{New: func() any { return new([merkle.MaxBlock]byte) }}

// inParallel calls do for each of n blocks, on all processors, until do returns false. buf has room for one block.
func inParallel(n int, do func(buf []byte, i int) bool) {
	var next atomic.Int64
	take := func() int { return int(next.Add(inRow)) - inRow }
	var wg sync.WaitGroup
	for range min(runtime.NumCPU(), (n+inRow-1)/inRow) {
		wg.Go(func() {
			buf := blockBuffers.Get().(*[merkle.MaxBlock]byte)
			defer blockBuffers.Put(buf)
			for start := take(); start < n; start = take() {
				for i := start; i < min(start+inRow, n); i++ {
					if !do(buf[:], i) {
						next.Store(int64(n))
						return
					}
				}
			}
		})
	}
	wg.Wait()
}
