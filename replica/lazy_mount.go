package replica

import (
	"slices"
	"strings"
	"time"

	"resonate/merkle"
	"resonate/reconcile"
)

// A Cache is a mount that hides downloads and evictions from programs: see fusefs.Cache. The loop calls it.
type Cache interface {
	Download(path string) (done func(placed bool))
	Evict(path string, evict func() bool) bool
	MovedFar(from, to string, mode uint32, size, mtime int64)
}

// CacheIn registers the Cache that a lazy node notifies.
func (r *Replica) CacheIn(c Cache) {
	if r.o.Lazy {
		r.mount.cache.Store(&c)
	}
}

// isHiddenDownload reports whether in fetches the synced version of a file, and a mount hides that.
func isHiddenDownload(r *Replica, in *incoming) bool {
	return r.mount.cache.Load() != nil && in.own && in.theirs.Kind == merkle.File
}

// beginDownload notifies the mount that a file which is not downloaded is about to be put on the disk.
func beginDownload(r *Replica, path string) (done func(placed bool)) {
	if c := r.mount.cache.Load(); c != nil && r.catalog.LastDisk(path).Kind == 0 && r.at(path).held == nil {
		return (*c).Download(path)
	}
	return func(bool) {}
}

// noteMovedFar notifies the mount if a renamed file is not downloaded. The tree already has the new name.
func noteMovedFar(r *Replica, from, to string) {
	if r.mount.cache.Load() != nil && to != "" && r.catalog.LastDisk(from).Kind == 0 && r.isElsewhere(to) {
		notifyMovedFar(r, from, to, r.tree.Get(to))
	}
}

// notifyMovedFar notifies the mount that the file e, which is not downloaded, has been renamed.
func notifyMovedFar(r *Replica, from, to string, e *merkle.Entry) {
	if c := r.mount.cache.Load(); c != nil {
		(*c).MovedFar(from, to, e.Mode&r.folder.AppliedMode(), e.Size, e.MTime)
	}
}

// SetElsewhere changes the mode and mtime, if not nil, of a file that is not downloaded. The caller has a Hold. It
// returns false if the file has to be changed on the disk.
func (r *Replica) SetElsewhere(path string, mode *uint32, mtime *int64) (done bool) {
	_ = r.loop.Do(r.ctx, func() {
		if !r.isElsewhere(path) || len(r.at(path).incoming) > 0 || r.at(path).demand != nil {
			return
		}
		old, applied := r.tree.Get(path), r.folder.AppliedMode()
		attrs := old.Attributes
		if mode != nil {
			isACL := func(x merkle.Xattr) bool { return strings.HasPrefix(x.Name, "system.") } // which changes with the mode
			if *mode&^applied != 0 || slices.ContainsFunc(attrs.Xattrs, isACL) {
				return
			}
			attrs.Mode = attrs.Mode&^applied | *mode
		}
		if mtime != nil {
			attrs.MTime = *mtime
		}
		done = publishElsewhere(r, path, &attrs)
	})
	return done
}

// publishElsewhere publishes other metadata for a file that is not downloaded, and reports whether it could.
func publishElsewhere(r *Replica, path string, attrs *merkle.Attributes) bool {
	defer r.asMount()()
	token, uses, ok := r.admitMove(path, path, time.Now())
	if !ok {
		return false
	}
	defer r.permits.EndUses(uses)
	by, err := r.author()
	if err != nil {
		return false
	}
	by.Token = token
	old := r.tree.Get(path)
	if e := reconcile.MarkReplaced(reconcile.Publish(old, attrs, by), old, false, r.catalog.Horizon()); e != nil {
		e = r.backups.Lineage.Mark(e, old, r.catalog.Horizon())
		r.bases.NoteReplaced(path, old, e)
		r.publishEntry(path, e, nil, false)
		_ = r.catalog.WriteAhead() // on failure it is logged with what comes next
	}
	return true
}

// followedName returns the name that a deletion waits for, or "". A peer has renamed a file that is open here, and the
// new name is not downloaded. The open file can only follow to a file on the disk, so this starts that download.
func followedName(r *Replica, p *putting) string {
	if !r.o.Lazy || time.Since(p.in.came) > maxArrival {
		return ""
	}
	to := arrivedAs(r, p.in.path, p.entry)
	if to == "" || !r.isElsewhere(to) || !r.root.InUse(p.in.path) {
		return ""
	}
	if r.at(to).demand == nil {
		r.paths.setDemand(to, &demand{since: time.Now(), over: make(chan struct{})})
		r.loop.WakeIn(0)
	}
	return to
}
