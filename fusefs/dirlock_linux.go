//go:build !386 && !arm

package fusefs

import (
	"sync"

	"github.com/hanwen/go-fuse/v2/fuse"
)

// The kernel locks a directory during a request that changes a name in it, and the invalidation of a name waits for
// that lock. No signal ends this wait. If the daemon were killed then, it could neither answer the request nor exit. So
// an invalidation first waits here for the requests that the mount knows of.

// dirLocks are the directories that the kernel has locked for requests in progress.
type dirLocks struct {
	mu     sync.Mutex
	byNode map[*node]*sync.WaitGroup // of the latest request
}

// note records that the current request has dirs locked, until end is called. Elements of dirs may be nil.
func (l *dirLocks) note(dirs ...*node) (end func()) {
	request := new(sync.WaitGroup)
	request.Add(1)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byNode == nil {
		l.byNode = make(map[*node]*sync.WaitGroup)
	}
	for _, n := range dirs {
		l.byNode[n] = request
	}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, n := range dirs {
			if l.byNode[n] == request {
				delete(l.byNode, n)
			}
		}
		request.Done()
	}
}

// await waits for the request that has a directory locked. It does not wait for later ones, which might never end.
func (l *dirLocks) await(dir *node) {
	l.mu.Lock()
	request := l.byNode[dir]
	l.mu.Unlock()
	if request != nil {
		request.Wait()
	}
}

// A lockRecorder is the outermost layer of the server. It records in dirLocks which directories each request has
// locked.
type lockRecorder struct{ truncateFlusher }

// Create implements fuse.RawFileSystem.
func (s lockRecorder) Create(cancel <-chan struct{}, in *fuse.CreateIn, name string, out *fuse.CreateOut) fuse.Status {
	defer s.dirLocks.note(s.node(in.NodeId))()
	return s.truncateFlusher.Create(cancel, in, name, out)
}

// Mkdir implements fuse.RawFileSystem.
func (s lockRecorder) Mkdir(cancel <-chan struct{}, in *fuse.MkdirIn, name string, out *fuse.EntryOut) fuse.Status {
	defer s.dirLocks.note(s.node(in.NodeId))()
	return s.truncateFlusher.Mkdir(cancel, in, name, out)
}

// Mknod implements fuse.RawFileSystem.
func (s lockRecorder) Mknod(cancel <-chan struct{}, in *fuse.MknodIn, name string, out *fuse.EntryOut) fuse.Status {
	defer s.dirLocks.note(s.node(in.NodeId))()
	return s.truncateFlusher.Mknod(cancel, in, name, out)
}

// Symlink implements fuse.RawFileSystem.
func (s lockRecorder) Symlink(cancel <-chan struct{}, in *fuse.InHeader, target, name string, out *fuse.EntryOut) fuse.Status {
	defer s.dirLocks.note(s.node(in.NodeId))()
	return s.truncateFlusher.Symlink(cancel, in, target, name, out)
}

// Link implements fuse.RawFileSystem.
func (s lockRecorder) Link(cancel <-chan struct{}, in *fuse.LinkIn, name string, out *fuse.EntryOut) fuse.Status {
	defer s.dirLocks.note(s.node(in.NodeId))()
	return s.truncateFlusher.Link(cancel, in, name, out)
}

// Unlink implements fuse.RawFileSystem.
func (s lockRecorder) Unlink(cancel <-chan struct{}, in *fuse.InHeader, name string) fuse.Status {
	defer s.dirLocks.note(s.node(in.NodeId))()
	return s.truncateFlusher.Unlink(cancel, in, name)
}

// Rmdir implements fuse.RawFileSystem. The kernel also locks the directory that is removed.
func (s lockRecorder) Rmdir(cancel <-chan struct{}, in *fuse.InHeader, name string) fuse.Status {
	parent := s.node(in.NodeId)
	defer s.dirLocks.note(parent, parent.child(name))()
	return s.truncateFlusher.Rmdir(cancel, in, name)
}

// Rename implements fuse.RawFileSystem. The kernel also locks a directory that is replaced, or gets another parent.
func (s lockRecorder) Rename(cancel <-chan struct{}, in *fuse.RenameIn, name, newName string) fuse.Status {
	from, to := s.node(in.NodeId), s.node(in.Newdir)
	locked := []*node{from, to, to.child(newName)}
	if from != to {
		locked = append(locked, from.child(name))
	}
	defer s.dirLocks.note(locked...)()
	return s.truncateFlusher.Rename(cancel, in, name, newName)
}
