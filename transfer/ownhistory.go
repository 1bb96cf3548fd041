package transfer

import "resonate/merkle"

// What a peer sends may have stood at the path before: it was restored, or an edit taken back. Its blocks are then taken from
// the history, where much is missing otherwise. Which blocks a kept file has is found by cutting it anew, which is faster
// than most networks.
const (
	minFromKept = 1 << 20 // bytes missing from which on the history is looked at
	maxFromKept = 4       // a kept file has at most so many times the bytes that are missing: the rest of it is read in vain
	keptTried   = 2       // kept versions of a path, the newest
)

// addKept adds to places what the kept versions of the path of j have of its blocks.
func (r *Receiver) addKept(j *Job, places map[merkle.Hash]blockCopy, have []bool) {
	if j.missing(places, have) < minFromKept {
		return
	}
	for _, k := range r.o.Folder.KeptVersions(j.Path, keptTried) {
		if missing := j.missing(places, have); missing < minFromKept || k.Size > maxFromKept*missing {
			continue
		}
		f, err := r.o.Folder.Root.OpenFile(k.File)
		if err != nil {
			continue // it was trimmed
		}
		list, err := r.o.Folder.SplitLong(r.o.Folder.Reader(r.ctx, f, false), k.Size, nil)
		if err != nil {
			_ = f.Close() // was only read
			continue
		}
		j.long.own.add(f, list, places, func(int) bool { return true })
	}
}

// missing returns how many bytes of a job are neither in its file nor in places.
func (j *Job) missing(places map[merkle.Hash]blockCopy, have []bool) (n int64) {
	for i, b := range j.Blocks {
		if _, ok := places[b.Hash]; !ok && !have[i] {
			n += int64(b.Size)
		}
	}
	return n
}
