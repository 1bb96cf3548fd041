package readahead

import "time"

const (
	// walkPause is the time without a read after which a program has stopped walking through a directory.
	walkPause = 10 * time.Second

	leastReads = 3 // files that a program must have read before any is read ahead

	// A walk includes subdirectories once it has gone through this many branches of a directory. More are needed if
	// nobody has listed it: a program that was given two subdirectories does not go on to the others.
	listedBranches   = 2
	unlistedBranches = 16
	// It does so only if its directories have at most this many files on average. A larger one is worth the few round
	// trips that it takes to see whether the program goes on there.
	smallDirectory = 32

	// maxFile is the size in bytes of the largest file that is read ahead. For a larger one, round trips matter less.
	maxFile = 512 << 10
	// minCost is how many bytes a smaller file counts for. So each limit on bytes also limits the number of files.
	minCost = 8 << 10

	allowanceUnit = 64 << 10  // bytes; see allowance
	maxAllowance  = 128 << 20 // bytes
	maxInFlight   = 4 << 20   // bytes being downloaded: what is still fetched when a program stops
)

// accessPattern is what programs have done in a directory since the last pause.
type accessPattern struct {
	reads      int  // files read in it
	readsBelow int  // the same, with its subdirectories
	finished   bool // after one of those reads, no file in it was left to download
	branches   int  // subdirectories that are, or contain, walked directories
	dirsBelow  int  // walked directories at or below it
	listed     bool
}

// A budget says how many bytes below a directory may have been read ahead and not opened.
type budget struct {
	files int64 // for files in it to be picked
	tree  int64 // for files anywhere below it to be picked
}

// walked reports whether programs go through the files in a directory, rather than pick one or two.
func (e accessPattern) walked() bool { return e.reads >= leastReads || e.finished }

// allBranches counts the directory's own files as one more branch.
func (e accessPattern) allBranches() int {
	if e.walked() {
		return e.branches + 1
	}
	return e.branches
}

// reach is the rule for where to read ahead, and how much.
func (e accessPattern) reach() (r budget) {
	if e.readsBelow < leastReads {
		return r
	}
	if e.walked() {
		r.files = allowance(e.reads)
	}
	n := e.allBranches()
	branching := n >= unlistedBranches || n >= listedBranches && e.listed
	if branching && e.readsBelow <= smallDirectory*e.dirsBelow {
		r.tree = allowance(n + 1)
	}
	return r
}

// allowance returns the bytes that some steps of a walk earn. It grows with their square: little is wasted on a program
// that stops early, and one that reads n files in an unknown order waits for about the square root of n of them.
func allowance(steps int) int64 {
	n := int64(min(steps, 1<<16))
	return min(allowanceUnit*n*n, maxAllowance)
}

// cost returns what a file counts for in the limits.
func cost(size int64) int64 { return max(size, minCost) }

// share returns how many more bytes a walk may take of the free room in the cache, if it has taken unopened. It leaves
// half to the files that programs ask for, so that these do not evict what they are about to read.
func share(free, unopened int64) int64 { return (free - unopened) / 2 }
