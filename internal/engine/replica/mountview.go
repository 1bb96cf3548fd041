package replica

import (
	"context"
	"sync/atomic"
	"time"

	"resonate/internal/engine/disk/inuse"
	"resonate/internal/engine/subset/partial"
)

// The mountView is the replica's side of the mount. It owns the registered Mount, and the demands: the downloads that
// programs wait for (mountview_demands.go). It notifies the mount when a file is downloaded, edited, replaced or
// renamed by a peer, so that programs with open files see what they would see on a local disk.
//
// It may begin and end demands, and cancel their downloads. It changes neither the tree nor the folder's files.
type mountView struct {
	*ledger
	backlog *backlog

	// registered is the mount that ShowIn has registered, if any.
	registered atomic.Pointer[Mount]
	// arrivals has the paths of recently received files: see noteArrived.
	arrivals map[arrival]string
	// earlyReaders has the programs that read an incoming version before it is in the folder.
	earlyReaders partial.Joined
	ahead        readAhead
}

// A Mount is what a replica needs of the folder's mount. fusefs.View describes the methods.
type Mount interface {
	Settle(ctx context.Context)
	Refresh(paths []string)

	Edit(path, temp string) (done func(swapped bool))
	EditMade(path, temp string, from, until time.Time) (done func(swapped bool))
	EditRemote(path string, mode uint32, size, mtime int64, from, until time.Time)
	ReplaceRemote(path string)
	CutOff(path string)

	Download(path string) (done func(placed bool))
	Evict(path string, evict func() bool) bool
	RemoteMoved(from, to string, mode uint32, size, mtime int64)

	HasLock(covers func(path string) bool) bool
	IsOpen(path string) bool
	Rewrites(inode uint64, done func()) bool
	inuse.Mount
}

// mount returns the folder's mount, or nil.
func (mv *mountView) mount() Mount {
	if m := mv.registered.Load(); m != nil {
		return *m
	}
	return nil
}

func (mv *mountView) isMounted() bool { return mv.mount() != nil }
