package oldfolder

import (
	"cmp"
	"math"
	"slices"
	"sync"

	"resonate/audit"
	"resonate/beneath"
	"resonate/index"
	"resonate/internal/gitrepo"
	"resonate/internal/sqlitefile"
	"resonate/merkle"
	"resonate/replica/internal/journal"
)

// A backup without resonate's own files leaves the generation as it is. A sample of the user's files then shows what
// has happened. One file alone proves nothing: users put single files back on purpose.

const (
	sampleSize = 256     // how many evenly spaced files are compared with their records
	newestSize = 64      // how many of the newest files are compared too: a backup most likely predates those
	manyCopied = 8       // so many files that were rewritten with their own content show a copy over a part of the folder
	maxRead    = 1 << 20 // the size of the largest file that is read for that

	maxDatabase = 64 << 20 // the size of the largest database or journal that is compared with its earlier versions
)

// A recorded is a synced file with its record.
type recorded struct {
	path string
	index.Disk
}

// A sample is some of the recorded files.
type sample struct {
	Start
	even, newest []recorded
	ctimes       map[uint64]int64 // of those files, by inode
}

// A census counts what has become of the evenly spaced files.
type census struct {
	present, missing int
	copies           int // new files with a date no later than the recorded one
	touched          int // files that have a new ctime
	rewritten        int // those of them that have kept their mode and size
	recreated        int // those of these that are new files
	redated          int // those of these that have a later date
	unchanged        int // those of these that have kept their content; at most manyCopied are counted

	newestCopy, firstCopied int64 // the greatest mtime and the least ctime of the copies
}

// compareFiles returns the mismatch that the recorded files show.
func (s Start) compareFiles() index.Mismatch {
	files := s.sample()
	c := files.count()
	most := func(n int) bool { return n > max(c.present-n, 1) }
	old := index.Mismatch{Kind: index.OldFiles, AsOf: c.newestCopy, Restored: c.firstCopied}
	suspect := index.Mismatch{Kind: index.Recreated, AsOf: s.Meta.Written}
	switch {
	case most(c.copies):
		return old
	case c.copies > c.present-c.copies && c.missing > 0: // or a user has renamed an old file over another one
		old.Restored = index.Undated
		return old
	case s.Folder.NewRoot && len(files.even) > 0 && c.touched == c.present: // a copy that has not kept the times
		return index.Mismatch{Kind: index.OldFolder, AsOf: math.MinInt64, Restored: index.Undated}
	case most(c.rewritten) && c.unchanged > 1, c.unchanged == manyCopied:
		if 2*c.recreated <= c.rewritten {
			suspect.Kind = index.Overwritten
		}
		if 2*c.redated > c.rewritten {
			suspect.Restored = index.Undated
		}
		return suspect
	case files.severalWentBack():
		return suspect
	case c.touched == c.present && !s.Unclean && files.hasEarlierDatabase():
		suspect.Restored = index.Undated
		return suspect
	}
	return index.Mismatch{}
}

func (s Start) sample() *sample {
	files := &sample{Start: s, ctimes: make(map[uint64]int64)}
	keepNewest := func() {
		slices.SortFunc(files.newest, func(a, b recorded) int { return cmp.Compare(b.MTime, a.MTime) })
		files.newest = files.newest[:min(len(files.newest), newestSize)]
	}
	n, step, since := 0, s.Tree.Root().Files/sampleSize+1, int64(math.MinInt64)
	for path, d := range s.Recorded {
		if d.Kind != merkle.File || d.CTime <= 0 {
			continue
		}
		if n++; n%step == 0 {
			files.even = append(files.even, recorded{path, d})
		}
		if d.MTime > since {
			files.newest = append(files.newest, recorded{path, d})
		}
		if len(files.newest) == 4*newestSize {
			keepNewest()
			since = files.newest[newestSize-1].MTime
		}
	}
	keepNewest()
	for _, f := range slices.Concat(files.even, files.newest) {
		files.ctimes[f.Inode] = f.CTime
	}
	return files
}

func (s *sample) count() census {
	c := census{newestCopy: math.MinInt64, firstCopied: math.MaxInt64}
	for _, f := range s.even {
		info, err := s.Folder.Root.Lstat(f.path)
		if err != nil || info.Kind != beneath.File {
			c.missing++
			continue
		}
		if c.present++; info.CTime == f.CTime { // some file systems have new inode numbers at each mount
			continue
		}
		c.touched++
		isNew := s.isNew(f, info)
		if isNew && info.MTime <= f.MTime {
			c.copies++
			c.newestCopy, c.firstCopied = max(c.newestCopy, info.MTime), min(c.firstCopied, info.CTime)
		}
		if info.Size != f.Size || info.Mode != f.Mode && !isNew {
			continue
		}
		c.rewritten++
		if isNew {
			c.recreated++
		}
		if info.MTime > f.MTime {
			c.redated++
		}
		if c.unchanged < manyCopied && !s.isRewrittenByGit(f.path) && s.hasSyncedContent(f, info) {
			c.unchanged++
		}
	}
	return c
}

// isRewrittenByGit reports whether git may give a file a new date and its old content: a checkout does that in a work
// tree, and gc in the git directory. A copy over a repository shows in the files that only users edit, such as hooks.
func (s *sample) isRewrittenByGit(path string) bool {
	if f, inGitDir := gitrepo.Locate(path); inGitDir {
		return f.Role != gitrepo.Other
	}
	for path != "" {
		path, _ = merkle.SplitPath(path)
		if _, err := s.Folder.Root.Lstat(merkle.Join(path, ".git")); err == nil {
			return true
		}
	}
	return false
}

// severalWentBack reports whether more than one of the newest files now has another content with an earlier date. A
// database with its journal counts as two.
func (s *sample) severalWentBack() bool {
	n := 0
	for _, f := range s.newest {
		info, err := s.Folder.Root.Lstat(f.path)
		if err != nil || info.Kind != beneath.File {
			continue
		}
		backdated := info.MTime < f.MTime && info.CTime > f.CTime // a loss of power brings back the old ctime too
		if backdated && (info.Inode == f.Inode || s.isNew(f, info)) && !s.hasSyncedContent(f, info) {
			if n++; s.isPaired(f.path) {
				return true
			}
		}
	}
	return n > 1
}

// isPaired reports whether the disk has a database with a journal, and path is one of the two.
func (s *sample) isPaired(path string) bool {
	isFile := func(path string) bool { return s.Folder.DiskAt(path).Kind == merkle.File }
	database := sqlitefile.DatabaseOf(path)
	return isFile(database) && slices.ContainsFunc(sqlitefile.Journals(database), isFile)
}

// hasEarlierDatabase reports whether a database with a journal, or that journal, has a content that was synced before
// the current one. SQLite's counters and salts keep it from writing the same bytes again.
func (s *sample) hasEarlierDatabase() bool {
	earlier := sync.OnceValue(func() *earlierVersions { return readEarlier(journal.Dir(s.Folder.State)) })
	return slices.ContainsFunc(s.newest, func(f recorded) bool {
		if size := s.Folder.DiskAt(f.path).Size; size == 0 || size > maxDatabase || !s.isPaired(f.path) {
			return false
		}
		content, _, err := s.Folder.ContentOf(f.path, nil)
		return err == nil && content != s.Tree.Get(f.path).Content && earlier().contents[audit.ContentHash(content[:])]
	})
}

// isNew reports whether a file was created since it was recorded. Inode numbers are reused, so the time of birth
// decides where it is known. A recorded file that was renamed over another one is not new.
func (s *sample) isNew(f recorded, info beneath.Info) bool {
	ctime, known := s.ctimes[info.Inode]
	if born, err := s.Folder.Root.Born(f.path); err == nil && born > 0 {
		return born > max(f.CTime, ctime)
	}
	return !known
}

// hasSyncedContent reports whether a file has the synced content. For a large file the size decides.
func (s *sample) hasSyncedContent(f recorded, info beneath.Info) bool {
	if info.Size != f.Size || info.Size > maxRead {
		return info.Size == f.Size
	}
	content, _, err := s.Folder.ContentOf(f.path, nil)
	return err == nil && content == s.Tree.Get(f.path).Content
}
