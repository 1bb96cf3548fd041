package replica

import "resonate/merkle"

// A Cache is a mount that hides downloads and evictions from programs: see fusefs.Cache. The loop calls it.
type Cache interface {
	Download(path string) (done func(placed bool))
	Evict(path string, evict func() bool) bool
	MovedFar(from, to string, mode uint32, size, mtime int64)
}

// CacheIn has a lazy node notify a Cache.
func (r *Replica) CacheIn(c Cache) {
	if r.o.Lazy {
		r.cacheMount.Store(&c)
	}
}

// isHiddenDownload reports whether in fetches the synced version of a file, and a mount hides that.
func isHiddenDownload(r *Replica, in *incoming) bool {
	return r.cacheMount.Load() != nil && in.own && in.theirs.Kind == merkle.File
}

// beginDownload notifies the mount that a file which is not downloaded is about to be put on the disk.
func beginDownload(r *Replica, path string) (done func(placed bool)) {
	if c := r.cacheMount.Load(); c != nil && r.leftAt(path).Kind == 0 && r.at(path).held == nil {
		return (*c).Download(path)
	}
	return func(bool) {}
}

// evictHidden evicts a file, unless the mount needs it.
func evictHidden(r *Replica, path string) error {
	c := r.cacheMount.Load()
	if c == nil {
		return r.evict(path)
	}
	err := errInUse
	(*c).Evict(path, func() bool {
		err = r.evict(path)
		return err == nil
	})
	return err
}

// noteMovedFar notifies the mount of a rename, if that is of one file that is not downloaded. The tree has the new name.
func noteMovedFar(r *Replica, from, to string) {
	if c := r.cacheMount.Load(); c != nil && to != "" && r.leftAt(from).Kind == 0 && r.isElsewhere(to) {
		e := r.tree.Get(to)
		(*c).MovedFar(from, to, e.Mode&r.folder.AppliedMode(), e.Size, e.MTime)
	}
}
