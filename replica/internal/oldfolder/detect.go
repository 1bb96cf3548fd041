package oldfolder

import (
	"iter"
	"math"
	"time"

	"resonate/beneath"
	"resonate/index"
	"resonate/merkle"
)

const (
	// writeLag is how much later than its Time the generation file is dated, unless a copy has changed its mtime.
	writeLag = 50 * time.Millisecond
	// sampleSize is how many recorded files are compared with the disk.
	sampleSize = 256
)

// A Start is what is known when the daemon starts.
type Start struct {
	Root     *beneath.Root
	Meta     index.Meta // as the last run left it
	Unclean  bool       // the machine may have lost power
	NewRoot  bool       // the root is another directory than the marker says
	Files    int        // how many files are synced
	Recorded iter.Seq2[string, index.Disk]
}

// Detect compares the folder with the index. It returns how they mismatch, if they do, and the generation that the
// folder has.
func Detect(s Start) (index.Mismatch, uint64) {
	g, number := read(s.Root), s.Meta.Generation
	known := g.Number != 0 && number != 0
	lostWrite := s.Unclean && !g.copied && number-g.Number == 1 // by a disk that ignores flushes
	switch {
	case known && g.Number < number && !lostWrite:
		return g.mismatch(), g.Number
	case known && (g.Number > number+1 || g.Number > number && (s.Meta.Clean || g.copied)): // a crash leaves it one ahead
		return g.oldState(), g.Number
	case known && g.copied && s.NewRoot:
		return index.Mismatch{Kind: index.NewDisk}, g.Number
	case known && g.copied: // it is stored, because the new inodes must not mislead a restart in the first scan
		return index.Mismatch{Kind: index.Together}, g.Number
	case number == 0 && s.Meta.Written != 0: // the index has no records yet
		return index.Mismatch{}, g.Number
	}
	return s.compareInodes(), g.Number
}

// mismatch describes the old folder in which g was found.
func (g stored) mismatch() index.Mismatch {
	if g.info.MTime > g.Time+int64(writeLag) {
		return index.Mismatch{Kind: index.OldFolder, AsOf: g.Time, Restored: index.Undated}
	}
	return index.Mismatch{Kind: index.OldFolder, AsOf: g.Time, Restored: max(g.Time, g.info.CTime)}
}

// oldState describes the folder in which g was found, for a state that is older. The folder may be a copy, too.
func (g stored) oldState() index.Mismatch {
	m := index.Mismatch{Kind: index.OldState, AsOf: g.Synced}
	if g.copied {
		m.Restored = g.mismatch().Restored
	}
	return m
}

// compareInodes looks at a sample of the recorded files. They were replaced if most of those that exist are copies. One
// file alone proves nothing: users restore single files on purpose.
func (s Start) compareInodes() index.Mismatch {
	m := index.Mismatch{Kind: index.OldFiles, AsOf: math.MinInt64, Restored: math.MaxInt64}
	sample, inodes := s.sample()
	var copies, others, missing int
	for path, d := range sample {
		switch info, err := s.Root.Lstat(path); {
		case err != nil || info.Kind != beneath.File:
			missing++
		case s.isCopy(path, d, info, inodes):
			copies++
			m.AsOf, m.Restored = max(m.AsOf, info.MTime), min(m.Restored, info.CTime)
		default:
			others++
		}
	}
	switch {
	case copies > max(others, 1):
		return m
	case copies > others && missing > 0: // or a user has renamed an old file over another one
		m.Restored = index.Undated
		return m
	case s.NewRoot && s.hasNewFiles(sample): // a copy that has not kept the times
		return index.Mismatch{Kind: index.OldFolder, AsOf: math.MinInt64, Restored: index.Undated}
	}
	return index.Mismatch{}
}

// sample returns evenly spaced records, and their ctimes by inode.
func (s Start) sample() (map[string]index.Disk, map[uint64]int64) {
	sample, inodes := make(map[string]index.Disk), make(map[uint64]int64)
	n, step := 0, s.Files/sampleSize+1
	for path, d := range s.Recorded {
		if d.Kind != merkle.File || d.CTime <= 0 {
			continue
		}
		if n++; n%step == 0 {
			sample[path], inodes[d.Inode] = d, d.CTime
		}
	}
	return sample, inodes
}

// isCopy reports whether a file was created since it was recorded, with a date that is no later than the recorded one.
// Inode numbers are reused, so the time of birth decides where it is known. Some file systems have new numbers at each
// mount, but they keep the ctime. A recorded file that was renamed over another one is no copy.
func (s Start) isCopy(path string, d index.Disk, info beneath.Info, recorded map[uint64]int64) bool {
	if info.MTime > d.MTime || info.CTime == d.CTime {
		return false
	}
	ctime, known := recorded[info.Inode]
	if born, err := s.Root.Born(path); err == nil && born > 0 {
		return born > max(d.CTime, ctime)
	}
	return !known
}

// hasNewFiles reports whether no file of the sample has its recorded ctime.
func (s Start) hasNewFiles(sample map[string]index.Disk) bool {
	for path, d := range sample {
		if info, err := s.Root.Lstat(path); err == nil && info.CTime == d.CTime {
			return false
		}
	}
	return len(sample) > 0
}
