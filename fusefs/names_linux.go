//go:build !386 && !arm

package fusefs

import (
	"context"
	"path"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"resonate/pkg/fs/safefs"
)

// This file creates, removes and renames names, each under the cluster's lock of its path.

// holdNameIn takes the cluster's lock of a name in the directory n, and returns the name's path. It records the name
// for the directory's next fsync.
func (n *node) holdNameIn(ctx context.Context, claim Claim, name string) (PathLock, string, error) {
	hold, paths, err := n.m.hold(ctx, claim, func() ([]string, error) {
		p, err := n.below(name)
		return []string{p}, err
	})
	if err != nil {
		return nil, "", err
	}
	n.noteUnsynced(name)
	return hold, paths[0], nil
}

// remove calls do, which removes a name in the directory n, under its lock. dir says that it names a directory.
func (n *node) remove(request *fuse.Context, name string, dir bool, do func(d directory) error) fuse.Status {
	return n.deferrable(request.Pid, func(brief bool) error {
		ctx, cancel, claim := n.m.waitingForName(request, brief)
		defer cancel()
		claim.Dir, claim.Removes = dir, true
		hold, p, err := n.holdNameIn(ctx, claim, name)
		if err != nil {
			return err
		}
		defer hold.Release()
		n.m.invalidator.ownChanges.Add(1)
		return n.withDirAt(path.Dir(p), do)
	})
}

// add calls do, which creates a name in the directory n, under its lock.
func (n *node) add(ctx *fuse.Context, name string, dir bool, do func(d directory) error) error {
	hold, p, err := n.holdToCreate(ctx, name, dir)
	if err != nil {
		return err
	}
	defer hold.Release()
	return n.withDirAt(path.Dir(p), do)
}

// admit is called before a name is created. It fails if a file that is not downloaded has the name, or if the program
// has lost a lock. Otherwise it records the path as changed under the program's locks.
func (d directory) admit(ctx *fuse.Context, name string) error {
	if d.m.remoteAt(d.pathOf(name)) != nil {
		return unix.EEXIST
	}
	return d.m.addToSections(ctx.Pid, nil, d.pathOf(name))
}

// make creates a directory, a symbolic link or a special file, or a regular file without opening it.
func (n *node) make(ctx *fuse.Context, name string, mode, umask uint32, out *fuse.EntryOut, create func(safefs.Ref, uint32) error) fuse.Status {
	return n.m.answer(n.id, n.add(ctx, name, mode&unix.S_IFMT == unix.S_IFDIR, func(d directory) error {
		if err := d.admit(ctx, name); err != nil {
			return err
		}
		kept, c := d.watch(), n.m.creation(d.ref, ctx.Caller, mode, umask)
		n.noteCreation(name)
		if err := n.m.visibly(func() error { return create(d.ref, c.initial()) }); err != nil {
			return err
		}
		ref, err := d.ref.Open(name, unix.O_PATH, 0)
		if err != nil {
			return err
		}
		defer ref.Close()
		var st unix.Statx_t
		if err := c.finish(ref, &st); err != nil {
			return err
		}
		d.enter(name, &st, kept, out)
		return nil
	}))
}

// Mkdir implements fuse.RawFileSystem.
func (s *server) Mkdir(cancel <-chan struct{}, in *fuse.MkdirIn, name string, out *fuse.EntryOut) fuse.Status {
	return s.node(in.NodeId).make(request(cancel, &in.InHeader), name, in.Mode|unix.S_IFDIR, in.Umask, out,
		func(dir safefs.Ref, perm uint32) error { return dir.Mkdir(name, perm) })
}

// Mknod implements fuse.RawFileSystem. Devices are not synced, and the mount has none.
func (s *server) Mknod(cancel <-chan struct{}, in *fuse.MknodIn, name string, out *fuse.EntryOut) fuse.Status {
	kind := in.Mode & unix.S_IFMT
	if kind != unix.S_IFIFO && kind != unix.S_IFSOCK && kind != unix.S_IFREG {
		return fuse.EPERM
	}
	return s.node(in.NodeId).make(request(cancel, &in.InHeader), name, in.Mode, in.Umask, out,
		func(dir safefs.Ref, perm uint32) error { return dir.Mknod(name, kind|perm) })
}

// Symlink implements fuse.RawFileSystem.
func (s *server) Symlink(cancel <-chan struct{}, in *fuse.InHeader, target, name string, out *fuse.EntryOut) fuse.Status {
	return s.node(in.NodeId).make(request(cancel, in), name, 0o777, 0, out,
		func(dir safefs.Ref, _ uint32) error { return dir.Symlink(name, target) })
}

// Link implements fuse.RawFileSystem.
func (s *server) Link(cancel <-chan struct{}, in *fuse.LinkIn, name string, out *fuse.EntryOut) fuse.Status {
	ctx, target := request(cancel, &in.InHeader), s.node(in.Oldnodeid)
	p, err := target.path()
	if err == nil && isStatePath(p) {
		return fuse.EPERM
	}
	defer s.preventEviction(p)()
	n := s.node(in.NodeId)
	return n.deferrable(in.Pid, func(brief bool) error {
		if err == nil && (target.isRemote() || s.expectedAt(p).isFile()) {
			if err := s.fetchWait(p).briefly(ctx, brief); err != nil {
				return err
			}
		}
		return n.link(ctx, target, name, out)
	})
}

// link gives target a name in the directory n.
func (n *node) link(ctx *fuse.Context, target *node, name string, out *fuse.EntryOut) error {
	return n.add(ctx, name, false, func(d directory) error {
		if err := d.admit(ctx, name); err != nil {
			return err
		}
		return target.onDownloaded(ctx, func(f *file) error {
			kept := d.watch()
			d.noteCreation(name)
			if err := n.m.visibly(func() error { return d.ref.Link(name, f.ref) }); err != nil {
				return err
			}
			var st unix.Statx_t
			if err := f.ref.Stat(&st); err != nil {
				return err
			}
			d.enter(name, &st, kept, out)
			n.m.followRenames(target)
			return nil
		})
	})
}

// Create implements fuse.RawFileSystem.
func (s *server) Create(cancel <-chan struct{}, in *fuse.CreateIn, name string, out *fuse.CreateOut) fuse.Status {
	ctx, n := request(cancel, &in.InHeader), s.node(in.NodeId)
	for range maxVanished {
		if err := n.createOrOpen(ctx, in, name, out); err != errVanished {
			return s.answer(in.NodeId, err)
		}
	}
	return s.answer(in.NodeId, s.stale.note(name))
}

// maxVanished limits how often Create retries because other machines create and remove the file first.
const maxVanished = 100

func (n *node) createOrOpen(ctx *fuse.Context, in *fuse.CreateIn, name string, out *fuse.CreateOut) error {
	hold, p, err := n.holdToCreate(ctx, name, false)
	if err == unix.EEXIST && in.Flags&unix.O_EXCL == 0 {
		return n.withDir(func(d directory) error { return d.openArrived(ctx, in.Flags, name, out) })
	}
	if err != nil {
		return err
	}
	var h *handle
	begun := time.Now()
	err = n.withDirAt(path.Dir(p), func(d directory) (err error) {
		h, err = d.create(ctx, in, name, out)
		if err == unix.EEXIST && in.Flags&unix.O_EXCL == 0 {
			err = d.openArrived(ctx, in.Flags, name, out)
		}
		return err
	})
	if h != nil && in.Flags&unix.O_EXCL != 0 {
		h.n.created.Store(new(begun))
	}
	if h != nil && h.writes {
		h.n.adoptLock(hold, p)
		return nil
	}
	if h != nil {
		h.n.closeWriter()
	}
	hold.Release()
	return err
}

func (d directory) create(ctx *fuse.Context, in *fuse.CreateIn, name string, out *fuse.CreateOut) (h *handle, err error) {
	kept := d.watch()
	d.noteFileCreation(name)
	d.m.invalidator.ownChanges.Add(1)
	defer func() { d.endFileCreation(name, err == nil) }()
	if err := d.admit(ctx, name); err != nil {
		return nil, err
	}
	c := d.m.creation(d.ref, ctx.Caller, in.Mode, in.Umask)
	var ref safefs.Ref
	err = d.m.visibly(func() (err error) {
		ref, err = d.ref.Open(name, unix.O_CREAT|unix.O_EXCL|unix.O_WRONLY, c.initial())
		return err
	})
	if err != nil {
		return nil, err
	}
	d.m.used(d.pathOf(name))
	return c.open(ctx, ref, in.Flags, out, func(st *unix.Statx_t) *node { return d.enter(name, st, kept, &out.EntryOut) })
}

// open finishes a file that was created with a descriptor, and opens it. enter returns its node.
func (c creation) open(ctx *fuse.Context, ref safefs.Ref, flags uint32, out *fuse.CreateOut, enter func(*unix.Statx_t) *node) (*handle, error) {
	var st unix.Statx_t
	if err := c.finish(ref, &st); err != nil {
		ref.Close()
		return nil, err
	}
	n := enter(&st)
	h, err := n.openCreated(ctx, ref, &st, flags, &out.OpenOut)
	if err != nil {
		n.forget(1)
	}
	return h, err
}

// Tmpfile implements fuse.RawFileSystem. A file without a name needs no lock.
func (s *server) Tmpfile(cancel <-chan struct{}, in *fuse.CreateIn, out *fuse.CreateOut) fuse.Status {
	return s.answer(in.NodeId, s.node(in.NodeId).withDir(func(d directory) error {
		if isStatePath(d.at) {
			return unix.EPERM
		}
		c := s.creation(d.ref, in.Caller, in.Mode, in.Umask)
		ref, err := d.ref.OpenUnnamed(c.initial())
		if err != nil {
			return err
		}
		_, err = c.open(request(cancel, &in.InHeader), ref, in.Flags, out, func(st *unix.Statx_t) *node {
			n := s.nodes.addRef(s.Mount, identityOf(st), s.numberOf(st), nil, "")
			n.removed.Store(true)
			n.describe(&out.EntryOut, st)
			out.Nlink = 1 // the kernel subtracts one link for O_TMPFILE
			return n
		})
		return err
	}))
}

// Unlink implements fuse.RawFileSystem.
func (s *server) Unlink(cancel <-chan struct{}, in *fuse.InHeader, name string) fuse.Status {
	return s.node(in.NodeId).remove(request(cancel, in), name, false, func(d directory) error {
		p, child := d.pathOf(name), d.child(name)
		if err := s.addNamesToSections(in.Pid, p); err != nil {
			return err
		}
		err := d.unlinkFile(name)
		if err == nil && child != nil {
			d.dropChild(name, child)
			child.removed.Store(true)
			child.releaseIfIdle()
		}
		return err
	})
}

func (d directory) unlink(name string, flags int) error {
	return d.m.visibly(func() error { return d.ref.Unlink(name, flags) })
}

// Rmdir implements fuse.RawFileSystem.
func (s *server) Rmdir(cancel <-chan struct{}, in *fuse.InHeader, name string) fuse.Status {
	return s.node(in.NodeId).remove(request(cancel, in), name, true, func(d directory) error {
		if p := d.pathOf(name); s.expectsFileIn(p) || s.mayHaveRemote() && len(s.o.Folder.RemoteIn(p)) > 0 {
			return unix.ENOTEMPTY
		}
		err := d.unlink(name, unix.AT_REMOVEDIR)
		if err == nil {
			d.dropChild(name, d.child(name))
		}
		return err
	})
}

// Rename implements fuse.RawFileSystem.
func (s *server) Rename(cancel <-chan struct{}, in *fuse.RenameIn, name, newName string) fuse.Status {
	return s.node(in.NodeId).deferrable(in.Pid, func(brief bool) error { return s.rename(cancel, in, name, newName, brief) })
}

func (s *server) rename(cancel <-chan struct{}, in *fuse.RenameIn, name, newName string, brief bool) error {
	from, to := s.node(in.NodeId), s.node(in.Newdir)
	var st unix.Statx_t
	if err := from.withDir(func(d directory) error { return d.statName(name, &st) }); err != nil {
		return err
	}
	ctx, end, claim := s.waitingForName(request(cancel, &in.InHeader), brief)
	defer end()
	claim.Dir = st.Mode&unix.S_IFMT == unix.S_IFDIR
	claim.Below = claim.Dir || in.Flags&unix.RENAME_EXCHANGE != 0
	via := s.exchangeName(in.Flags)
	claim.Entry = via != "" || in.Flags&unix.RENAME_EXCHANGE == 0
	r := renaming{m: s.Mount, request: request(cancel, &in.InHeader), brief: brief}
	hold, paths, err := s.hold(ctx, claim, func() (_ []string, err error) {
		if r.from, err = from.below(name); err == nil {
			r.to, err = to.below(newName)
		}
		if via == "" {
			return []string{r.from, r.to}, err
		}
		r.via = path.Join(path.Dir(r.from), via)
		return []string{r.from, r.to, r.via}, err
	})
	if err != nil {
		return andThen(err, r.fetchIfNeeded)
	}
	defer hold.Release()
	defer s.preventEviction(paths...)()
	if err := s.addNamesToSections(in.Pid, paths[:2]...); err != nil {
		return err
	}
	err = from.withDir(func(a directory) error {
		return to.withDir(func(b directory) error { return a.rename(r, name, b, newName, uint(in.Flags)) })
	})
	if err == nil && in.Flags&unix.RENAME_EXCHANGE == 0 {
		s.o.Folder.Renamed(r.from, r.to)
	}
	return err
}

func (d directory) rename(r renaming, name string, to directory, newName string, flags uint) (err error) {
	moved, other := d.child(name), to.child(newName)
	done := false
	if d.m.mayHaveRemote() && (r.via != "" || flags&unix.RENAME_EXCHANGE == 0) {
		target := new(unix.Statx_t)
		if to.statName(newName, target) != nil {
			target = nil
		}
		done, err = r.renameRemote(target, flags)
	}
	if !done {
		err = d.m.visibly(func() error { return d.ref.Rename(name, to.ref, newName, flags) })
	} else if err == nil {
		d.touch()
		to.touch()
	}
	if err != nil {
		return err
	}
	d.noteUnsynced(name)
	to.noteUnsynced(newName)
	d.renamed(moved, name, to.node, other, newName, flags&unix.RENAME_EXCHANGE != 0)
	d.m.followRenames(moved, other)
	return nil
}
