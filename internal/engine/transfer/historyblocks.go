package transfer

import "resonate/merkle"

// A peer's version may have been at the path before, if a user has restored it or reverted an edit. So if many blocks
// are missing, the Receiver looks for them in the history. It splits an old version into blocks again, which is faster
// than most networks.
const (
	minFromKept = 1 << 20 // the history is searched if at least this many bytes are missing
	maxFromKept = 4       // skip a version that is over this many times the missing bytes: most of it is of no use
	keptTried   = 2       // how many of a path's newest versions are tried
)

// addKept adds to places the blocks of a path's versions in the history. path may be "".
func (r *Receiver) addKept(j *Job, path string, places map[merkle.Hash]blockCopy, have []bool) {
	if path == "" || j.missing(places, have) < minFromKept {
		return
	}
	for _, k := range r.o.History.KeptVersions(path, keptTried) {
		if missing := j.missing(places, have); missing < minFromKept || k.Size > maxFromKept*missing {
			continue
		}
		f, err := r.o.Folder.Root.OpenFile(k.File)
		if err != nil {
			continue // removed from the history meanwhile
		}
		list, err := r.o.Folder.SplitLong(r.o.Folder.Reader(r.ctx, f, false), k.Size, nil)
		if err != nil {
			_ = f.Close() // read-only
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
