package storesync

import (
	"context"
	"maps"
	"slices"
	"sync"

	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/syncproto"
)

// This file speeds up the download of new directories during a play (session.go), by sending their small files inside
// the announcements.

// maxFed is how many bytes of small files may wait for the replica's acknowledgement.
const maxFed = 16 << 20

// A feed announces new directories together with the contents of their small files, which the replica then writes
// several times faster. It has its own goroutine, because it waits for downloads. Its announcements can therefore be
// overtaken by others. So it is used only for a head that deletes nothing: the deletion of a moved file must not arrive
// before its new name.
type feed struct {
	changed chan struct{} // there is more work, or more room

	mu      sync.Mutex
	queue   []syncproto.Announcement // without their contents
	queued  map[string]bool          // the paths in queue, including the bundled files
	unacked map[uint64]int64         // the bytes of contents in each unacknowledged announcement, by number
	bytes   int64                    // the sum of unacked

	lastOf   map[string]uint64 // by git directory: the last of its announcements that is not sent yet
	barriers map[uint64]uint64 // by barrier ID: the last announcement to send before the answer
}

func newFeed() *feed {
	return &feed{
		changed: make(chan struct{}, 1), queued: make(map[string]bool), unacked: make(map[uint64]int64),
		lastOf: make(map[string]uint64), barriers: make(map[uint64]uint64),
	}
}

// update changes the feed, and wakes its goroutine.
func (f *feed) update(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
	select {
	case f.changed <- struct{}{}:
	default:
	}
}

func (f *feed) add(list []syncproto.Announcement) {
	f.update(func() {
		f.queue = append(f.queue, list...)
		f.mark(list, true)
		for i := range list {
			if u, _ := appfiles.InRepository(list[i].Path + "/"); u.Kind == appfiles.Git {
				f.lastOf[u.Root] = list[i].Seq
			}
		}
	})
}

// postpone reports whether m is a barrier for a git repository whose files are still queued for sending. If so, the
// answer is sent after them. The replica applies refs once it has the answer, so an early one would let a ref overtake
// its objects.
func (f *feed) postpone(m *syncproto.Barrier) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	seq, queued := f.lastOf[m.Path]
	if queued {
		f.barriers[m.ID] = seq
	}
	return queued
}

// sent records that the announcements in list were sent. It returns the IDs of the barriers that can now be answered.
func (f *feed) sent(list []syncproto.Announcement) (passed []uint64) {
	last := list[len(list)-1].Seq
	f.update(func() {
		f.mark(list, false)
		maps.DeleteFunc(f.lastOf, func(_ string, seq uint64) bool { return seq <= last })
		for id, seq := range f.barriers {
			if seq <= last {
				passed = append(passed, id)
				delete(f.barriers, id)
			}
		}
	})
	return passed
}

// mark notes whether the paths of some announcements are queued.
func (f *feed) mark(list []syncproto.Announcement, queued bool) {
	for i := range list {
		for _, path := range append(list[i].Files.Paths(list[i].Path), list[i].Path) {
			if f.queued[path] = true; !queued {
				delete(f.queued, path)
			}
		}
	}
}

func (f *feed) acked(seqs []uint64) {
	f.update(func() {
		for _, seq := range seqs {
			f.bytes -= f.unacked[seq]
			delete(f.unacked, seq)
		}
	})
}

// without returns paths without those whose announcements are already queued. The replica asks for them again whenever
// it has nothing else to do.
func (f *feed) without(paths []string) []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.DeleteFunc(paths, func(path string) bool { return f.queued[path] })
}

func (f *feed) busy() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.queued) > 0
}

// take dequeues the next announcements. It returns none while maxFed bytes are unacknowledged.
func (f *feed) take() []syncproto.Announcement {
	f.mu.Lock()
	defer f.mu.Unlock()
	n, before := 0, f.bytes
	for ; n < min(len(f.queue), announceAtOnce) && f.bytes < min(maxFed, before+syncproto.FrameTarget); n++ {
		a := &f.queue[n]
		f.unacked[a.Seq] = a.Files.Bytes()
		f.bytes += a.Files.Bytes()
	}
	list := slices.Clone(f.queue[:n])
	f.queue = f.queue[n:]
	return list
}

// run reads the contents of the queued announcements and sends them, until ctx ends.
func (f *feed) run(ctx context.Context, src *source, conn *syncproto.Conn) error {
	for {
		list := f.take()
		if len(list) == 0 {
			select {
			case <-f.changed:
				continue
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		for i := range list {
			if err := src.readBundle(&list[i]); err != nil {
				return err
			}
		}
		if err := sendAll(ctx, conn, list); err != nil {
			return err
		}
		for _, id := range f.sent(list) {
			if err := conn.Send(&syncproto.Barrier{ID: id, Passed: true}); err != nil {
				return err
			}
		}
	}
}

// bundles divides the small files of a directory among announcements. It leaves out those that are not in the store,
// and those that the replica may acknowledge only after later announcements.
func (c *controlStream) bundles(dir string) (all []merkle.Bundle) {
	if len(dir) > syncproto.MaxBundlePath {
		return nil
	}
	var bytes int64
	for _, f := range c.tree.Bundle(dir) {
		if f.Size > 0 && !c.s.isReadable(f.Content) || appfiles.MayFollow(merkle.Join(dir, f.Name)) {
			continue
		}
		if bytes += f.Size; all == nil || bytes > syncproto.MaxBundleBytes || len(all[len(all)-1]) == merkle.MaxBundle {
			all, bytes = append(all, nil), f.Size
		}
		all[len(all)-1] = append(all[len(all)-1], f)
	}
	return all
}

// feedSubtree queues the announcements of everything at and below top. Each directory is announced with its small
// files.
func (c *controlStream) feedSubtree(top string) {
	var list []syncproto.Announcement
	bundled := make(map[string]bool)
	for _, path := range c.subtrees([]string{top}) {
		e := c.tree.Get(path)
		if e == nil || bundled[path] {
			delete(bundled, path)
			continue
		}
		var bundles []merkle.Bundle
		var below merkle.Summary
		if e.IsDir() {
			bundles, below = c.bundles(path), c.tree.Below(path)
		}
		if bundles == nil {
			bundles = []merkle.Bundle{nil}
		}
		for _, files := range bundles {
			a := c.announcement(path, e)
			a.Files, a.Below = files, uint64(below.Files+below.Dirs+below.Symlinks)
			list = append(list, a)
			for _, path := range files.Paths(path) {
				bundled[path] = true
			}
		}
	}
	c.expect(list)
	c.feed.add(list)
}
