package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/peers/progress"
	"resonate/replica/internal/core/state/intent"
	"resonate/replica/internal/core/state/lineage"
	"resonate/replica/internal/core/state/lost"
	"resonate/replica/internal/subset/cache"
	"resonate/replica/internal/subset/partial"
	"resonate/replica/internal/subset/pins"
	"resonate/replica/internal/subset/readahead"
)

// With -lazy, a file is fetched when a program reads it through the mount. Until then it is "elsewhere": in the tree
// but not on this disk, like an ignored file. Its absence is not a deletion. Its record says only that nothing is
// there, so a run without -lazy, or an earlier release, fetches it like any missing file.

// A demand is a file whose content programs wait for.
type demand struct {
	users   int
	ahead   int  // those of them that read the file while it is downloaded
	guessed bool // it began as read-ahead
	since   time.Time
	over    chan struct{} // closed when the download ends
	err     error         // why it failed
}

// addDemand returns the demand for a file that is elsewhere, and creates it if there is none.
func (r *Replica) addDemand(path string) *demand {
	if r.at(path).demand == nil {
		r.paths.setDemand(path, &demand{since: time.Now(), over: make(chan struct{})})
		r.cache.Reserve(r.tree.Get(path).Size)
		r.loop.WakeIn(0)
	}
	return r.at(path).demand
}

func (r *Replica) openCache() (err error) {
	if !r.o.Lazy { // else the history would list its versions for a cache that is never trimmed
		r.o.CacheSize = 0
	}
	if r.search.lost, err = lost.Load(r.folder.State); err != nil {
		return err
	}
	r.search.previous = previousVersions{known: make(map[string]previous), read: make(map[string]bool)}
	r.pins, err = pins.Load(r.folder.State, r.log)
	r.ahead.Walker = readahead.New(walkedFolder{r})
	r.cache = cache.New(cache.Config{
		Lazy: r.o.Lazy, Size: r.o.CacheSize, Root: r.root, Catalog: r.catalog, Loop: r.loop, Copies: r.copies,
		Pins: r.pins, Parts: r.parts, History: r.keeper, Host: cacheHost{r}, Log: r.log,
	})
	return err
}

// ErrElsewhere is what Fetch returns if no node that has the file can be reached.
var ErrElsewhere = errors.New("its content is only on machines that are unreachable")

// peerPatience is how long a program waits for a peer with the file to connect.
const peerPatience = 2 * time.Second

// staysWanted reports whether a lazy node wants a version even if no program waits for it. One that a read has found to
// be lost stays wanted, and so reported, until it is back or given up.
func (r *Replica) staysWanted(path string, e *merkle.Entry) bool {
	return r.pins.Covers(path) || r.search.lost.IsLost(path, e)
}

// isOnlyDemanded reports whether a download ends with the demand for it.
func (r *Replica) isOnlyDemanded(in *incoming) bool {
	return in.own && r.at(in.path).is(demanded) && !r.staysWanted(in.path, in.theirs)
}

// isDemanded reports whether programs wait for the content of e. Those that read a file during its download do not wait
// for that of an edit.
func (r *Replica) isDemanded(path string, e *merkle.Entry) bool {
	d := r.at(path).demand
	return d != nil && !(d.isReadMeanwhile() && isLaterEdit(r.tree.Get(path), e))
}

// isReadMeanwhile reports whether all programs that want the file read it while it is downloaded.
func (d *demand) isReadMeanwhile() bool { return d.ahead > 0 && d.ahead == d.users }

func isLaterEdit(synced, e *merkle.Entry) bool {
	return reconcile.EditsInPlace(synced, e) && e.Version.Vector.Compare(synced.Version.Vector) == merkle.After
}

// Fetch returns when the synced content of a path is on this disk, or can no longer be fetched.
func (r *Replica) Fetch(ctx context.Context, path string) error { return r.awaitContent(ctx, path, 0) }

// awaitContent is Fetch. ahead is 1 if the caller does not wait for the whole file, and otherwise 0.
func (r *Replica) awaitContent(ctx context.Context, path string, ahead int) error {
	var d *demand
	err := r.loop.Do(ctx, func() {
		if !r.isNotDownloaded(path) && r.at(path).demand == nil {
			return
		}
		d = r.addDemand(path)
		d.users, d.ahead = d.users+1, d.ahead+ahead
		r.ahead.Read(path, time.Now())
	})
	if err != nil || d == nil {
		return err
	}
	select {
	case <-d.over:
		return d.err
	case <-r.loop.Ended():
		return ErrStopped
	case <-ctx.Done():
		r.loop.Post(func() {
			if d.users, d.ahead = d.users-1, d.ahead-ahead; d.users == 0 && r.at(path).demand == d {
				r.endDemand(path, context.Canceled)
			}
		})
		return context.Cause(ctx)
	}
}

// tendDemands starts and ends the downloads that programs wait for.
func (r *Replica) tendDemands(now time.Time) {
	r.tendPrevious()
	started := false
	for path, p := range r.paths.with(demanded) {
		d, queue := p.demand, p.incoming
		offline := len(r.peers) == 0 && len(r.otherMembers()) > 0
		switch {
		case !r.isNotDownloaded(path):
			r.endDemand(path, nil)
		case d.isGuess():
			if len(queue) == 0 || queue[0].failed() || len(r.peers) == 0 { // it is tried once, and silently
				r.endDemand(path, ErrElsewhere)
			}
		case d.isReadMeanwhile() && r.isEditedMeanwhile(path, queue):
			r.endDemand(path, partial.ErrEdited)
			r.loop.WakeIn(0)
		case len(queue) > 0 && queue[0].noRoom != nil:
			r.endDemand(path, fmt.Errorf("download %s: %w", path, queue[0].noRoom))
		case r.staysLost(p.first()) && queue[0].own:
			r.endDemand(path, r.lostError(queue[0]))
		case offline && now.Sub(d.since) >= peerPatience, len(queue) > 0 && queue[0].tries > triesToReport:
			has := r.holders(path)
			if d.users > 0 {
				r.log.Warn("a program cannot read a file that is not downloaded: connect a machine that has it", "path", path, "may_have", has)
			}
			r.endDemand(path, fmt.Errorf("%s: %w: %s", path, ErrElsewhere, has))
		case offline:
			r.loop.WakeIn(peerPatience - now.Sub(d.since))
		case len(queue) > 0 && !queue[0].own && r.fromAbsent(queue[0], now):
			r.putAhead(r.syncedVersion(path))
		case len(queue) == 0:
			r.fetchAbsent(path)
			started = started || r.at(path).is(inbound)
			fallthrough
		default:
			r.hurryAt(path)
		}
	}
	if started { // these are requested first
		r.loop.WakeIn(0)
	} else if r.o.Lazy {
		r.tendReadAhead(now)
	}
}

// isEditedMeanwhile reports whether a peer's edit in place waits behind the download of a file. Programs that
// are reading the file see the edit sooner if it is applied without the content.
func (r *Replica) isEditedMeanwhile(path string, queue []*incoming) bool {
	if len(queue) == 0 || r.pins.Covers(path) {
		return false
	}
	last := queue[len(queue)-1]
	return !last.own && !last.underWay() && !last.content.Ready() && isLaterEdit(r.tree.Get(path), last.theirs)
}

// endDemand wakes the programs that wait for a file, with err if it has not arrived.
func (r *Replica) endDemand(path string, err error) {
	d := r.at(path).demand
	r.paths.setDemand(path, nil)
	d.err = err
	r.cache.Recount()
	r.ahead.Ended(path)
	close(d.over)
	if err == nil {
		for _, p := range r.at(path).seekers {
			r.sessions.Reannounce(p, path, false)
		}
		return
	}
	r.dropSeekers(path, func(p *peer) bool { return r.lazy[p.ID] }) // else two lazy nodes would keep asking each other
	if r.search.lost.IsLost(path, r.tree.Get(path)) {
		return
	}
	if !r.at(path).is(onHold) && !r.pins.Covers(path) {
		r.withdraw(path)
	}
	r.problem(path, "", "")
}

// endDownload ends the download of the synced version of a path. Programs that read it meanwhile go on from peers.
func (r *Replica) endDownload(path string) {
	if d := r.at(path).demand; d != nil && d.isReadMeanwhile() {
		r.endDemand(path, partial.ErrEdited)
	}
	if in := r.at(path).first(); in != nil && in.own && in.counted {
		r.received.Finish(progress.Of(in.theirs))
	}
	r.withdraw(path)
	r.loop.WakeIn(0)
}

// fetchFor downloads a file for a peer that has found no other source, and has asked this node to search for it. The
// peer may not be connected with the nodes that have it.
func (r *Replica) fetchFor(p *peer, path string) {
	if r.isNotDownloaded(path) && len(r.peers) > 1 && slices.Contains(r.at(path).seekers, p) {
		r.addDemand(path).guessed = false
	}
}

// passOnTime is how long a file that was downloaded for a peer stays at least. A lazy peer acknowledges it at once.
const passOnTime = 5 * time.Second

// isPassedOn reports whether a file was downloaded for a peer that may not have fetched it yet.
func (r *Replica) isPassedOn(path string) bool {
	recent := time.Since(time.Unix(0, r.catalog.LastDisk(path).CTime)) < passOnTime
	return slices.ContainsFunc(r.at(path).seekers, func(p *peer) bool {
		return r.lazy[p.ID] && recent || r.sessions.OwesAt(p, folder.Below(path))
	})
}

// dropSeekers forgets the searches for a file by the peers that match.
func (r *Replica) dropSeekers(path string, match func(*peer) bool) {
	if p := r.at(path); p.is(sought) {
		r.paths.setSeekers(path, slices.DeleteFunc(p.seekers, match))
	}
}

// holders names the members that know the synced version of a path, and have not answered that they lack its content.
func (r *Replica) holders(path string) string {
	e, members := r.tree.Get(path), r.otherMembers()
	if in := r.at(path).first(); in != nil && in.own {
		members = r.unasked(in)
	}
	var names []string
	for _, id := range members {
		if !r.lazy[id] && r.members[id].Covers(e.Version.Vector) {
			names = append(names, r.sessions.MemberName(id))
		}
	}
	if len(names) == 0 {
		return "none known"
	}
	return strings.Join(names, ", ")
}

// An Elsewhere is a file that is not downloaded.
type Elsewhere struct {
	merkle.Attributes // Mode is what it would have here
	UID, GID          uint32
}

// Elsewhere describes a file that is not downloaded. It returns nil for any other path.
func (r *Replica) Elsewhere(path string) (out *Elsewhere) {
	err := r.loop.Do(r.ctx, func() {
		if r.showsNotDownloaded(path) {
			out = &Elsewhere{Attributes: cmp.Or(r.standIn(path), r.tree.Get(path)).Attributes}
		}
	})
	if err != nil || out == nil {
		return nil
	}
	return r.asShown(out.Attributes)
}

// asShown returns the attributes that a file which is not on this disk would have there.
func (r *Replica) asShown(a merkle.Attributes) *Elsewhere {
	out := &Elsewhere{Attributes: a}
	out.Mode &= r.folder.AppliedMode()
	out.UID, out.GID = uint32(os.Geteuid()), uint32(os.Getegid())
	if r.o.KeepOwner && out.Owner != "" {
		if uid, gid, err := r.folder.Owners.IDs(out.Owner); err == nil {
			out.UID, out.GID = uid, gid
		}
	}
	return out
}

// ElsewhereIn returns the names of the files in a directory whose content is not here. Read-ahead takes the call as a
// sign that a program lists the directory.
func (r *Replica) ElsewhereIn(dir string) (names []string) {
	_ = r.loop.Do(r.ctx, func() { // a stopped replica has none
		r.ahead.Listed(dir, time.Now())
		for name := range r.tree.Children(dir) {
			if r.showsNotDownloaded(merkle.Join(dir, name)) {
				names = append(names, name)
			}
		}
	})
	return names
}

// ElsewhereBelow reports whether there is such a file anywhere below a directory.
func (r *Replica) ElsewhereBelow(dir string) (has bool) {
	_ = r.loop.Do(r.ctx, func() { has = r.notDownloadedBelow(dir) })
	return has
}

// RemoveElsewhere deletes a file whose content is not here. It returns false if there is none. It records the file as
// being here, so that its absence is an ordinary deletion, also after a kill.
func (r *Replica) RemoveElsewhere(path string) (was bool, err error) {
	ctx, cancel := context.WithTimeout(r.ctx, placeTime)
	defer cancel()
	wait := r.loop.Await(ctx, func() bool {
		defer r.expected.Update()
		switch in := r.at(path).first(); {
		case r.isRemovable(path):
			r.takeEntry(in)
		case !r.showsNotDownloaded(path): // a version that was removable may have begun to be put in place
			return r.expected.At(path) == nil || in == nil
		}
		was, err = true, r.removeMissing(path)
		return true
	})
	return was, cmp.Or(err, wait)
}

// placeTime is how long a deletion waits for a complete file to be put in place.
const placeTime = 10 * time.Second

// removeMissing deletes a synced file that is not on this disk.
func (r *Replica) removeMissing(path string) error {
	if err := r.vacate(path); err != nil {
		return err
	}
	e := r.tree.Get(path)
	r.setDisk(path, index.Disk{Kind: merkle.File, Mode: e.Mode & r.folder.AppliedMode(), Size: e.Size, MTime: e.MTime}, nil)
	if err := r.catalog.WriteAhead(); err != nil {
		r.dropDisk(path)
		r.fetchAbsent(path)
		return err
	}
	r.markForScan(path)
	return nil
}

// WouldIgnore reports whether a synced path at or below from would be ignored after a rename, or hold rules.
func (r *Replica) WouldIgnore(from, to string) (would bool) {
	err := r.loop.Do(r.ctx, func() {
		defer r.rules.Forget(to)                                                            // a moved directory brings its own rules
		would = r.catalog.Skips(to, r.tree.Get(from).IsDir()) || r.catalog.AffectsRules(to) // rules must be on the disk, too
		for path, e := range r.tree.All(from) {
			would = would || e.Live() && !r.catalog.IgnoresKnown(path) && r.catalog.Skips(to+path[len(from):], e.IsDir())
		}
	})
	return would || err != nil
}

// Rename renames a path with all below it, downloaded or not. The target must not exist. The caller has the locks.
func (r *Replica) Rename(ctx context.Context, from, to string) error {
	return r.awaitRename(ctx, to, func() (bool, error) { return r.renameNow(forMove, from, to) })
}

// awaitRename calls try on the loop until that has done a rename to the path to, or fails.
func (r *Replica) awaitRename(ctx context.Context, to string, try func() (done bool, err error)) (err error) {
	if err := r.loop.Do(ctx, func() { r.markForScan(to) }); err != nil { // it may just have been created or removed
		return err
	}
	wait := r.loop.Await(ctx, func() (done bool) {
		done, err = try()
		r.expected.Update()
		return done || err != nil
	})
	if errors.Is(wait, context.DeadlineExceeded) {
		wait = ErrHeld
	}
	return cmp.Or(err, wait)
}

// renameNow is Rename, unless something must be published first, such as the target directory.
func (r *Replica) renameNow(kind admission, from, to string) (bool, error) {
	if r.precedingDir(to) != "" || r.busyAt(unsent, folder.Below(from, to)) {
		return false, nil
	}
	switch {
	case !r.tree.Get(from).Live():
		return false, syscall.ENOENT
	case r.tree.Get(to).Live() || r.catalog.CurrentDisk(to).Kind != 0:
		return false, syscall.EEXIST
	}
	locks, admitted := r.admit(kind, from, to)
	defer r.permits.EndUses(locks.uses)
	if !admitted || r.belowFile(to) { // an undone rename would wake the loop, and be retried at once
		return false, nil
	}
	here := !r.showsNotDownloaded(from)
	if here {
		op, err := r.beginMove(from, merkle.Token{})
		if err != nil {
			return false, err
		}
		moved := lineage.InIntent(reconcile.Moved(r.tree.Get(from), r.tree.Get(to), op.by), op.by)
		if err := r.intendNow(intent.Move(from, to, moved, r.catalog.CurrentDisk(from), "")); err != nil {
			return false, err
		}
		if err := r.placer.Direct.Rename("ondemand.move", from, to); err != nil {
			return false, err
		}
	} else if err := r.archiveOlder(from); err != nil {
		return false, err
	}
	r.commitMove(from, to, locks.token)
	if !r.tree.Get(from).Live() { // else it could not be logged
		return true, nil
	}
	err := fmt.Errorf("rename %s: the state cannot be written: %w", from, syscall.EIO)
	if here {
		err = errors.Join(err, r.placer.Direct.Rename("ondemand.back", to, from))
	}
	return false, err
}

// A Cache is a mount that hides downloads and evictions from programs: see fusefs.Cache. The loop calls it.
type Cache interface {
	Download(path string) (done func(placed bool))
	Evict(path string, evict func() bool) bool
	MovedFar(from, to string, mode uint32, size, mtime int64)
}

// CacheIn registers the Cache that the node notifies. Only a lazy one hides its downloads.
func (r *Replica) CacheIn(c Cache) { r.mountCache.Store(&c) }

// isHiddenDownload reports whether in fetches the synced version of a file, and a mount hides that.
func (r *Replica) isHiddenDownload(in *incoming) bool {
	return r.o.Lazy && r.mountCache.Load() != nil && in.own && in.theirs.Kind == merkle.File
}

// beginDownload notifies the mount that a file which is not downloaded is about to be put on the disk.
func (r *Replica) beginDownload(path string) (done func(placed bool)) {
	if c := r.mountCache.Load(); c != nil && r.o.Lazy && r.catalog.LastDisk(path).Kind == 0 && r.at(path).held == nil {
		return (*c).Download(path)
	}
	return func(bool) {}
}

// showMovedNotDownloaded notifies the mount if a renamed file is not downloaded. The tree already has the new name.
func (r *Replica) showMovedNotDownloaded(from, to string) {
	if r.mountCache.Load() != nil && to != "" && r.catalog.LastDisk(from).Kind == 0 && (r.isNotDownloaded(to) || r.lacksFile(to)) {
		r.notifyMountOfMove(from, to, r.tree.Get(to))
	}
}

// notifyMountOfMove notifies the mount that the file e, which is not downloaded, has been renamed.
func (r *Replica) notifyMountOfMove(from, to string, e *merkle.Entry) {
	if c := r.mountCache.Load(); c != nil {
		(*c).MovedFar(from, to, e.Mode&r.folder.AppliedMode(), e.Size, e.MTime)
	}
}

// SetElsewhere changes the mode and mtime, if not nil, of a file that is not downloaded. The caller has a Hold. It
// returns false if the file has to be changed on the disk.
func (r *Replica) SetElsewhere(path string, mode *uint32, mtime *int64) (done bool) {
	_ = r.loop.Do(r.ctx, func() {
		if !r.lacksOnlyContent(path) {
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
		if done = r.publishNotDownloaded(path, &attrs); !merkle.SameEntry(old, r.tree.Get(path)) {
			r.endDownload(path) // it would give the file the old metadata
			r.fetchAbsent(path)
			r.expected.Update()
		}
	})
	return done
}

// publishNotDownloaded publishes other metadata for a file that is not downloaded, and reports whether it could.
func (r *Replica) publishNotDownloaded(path string, attrs *merkle.Attributes) bool {
	locks, ok := r.admit(forMount, path, path)
	if !ok {
		return false
	}
	defer r.permits.EndUses(locks.uses)
	op, err := r.begin(locks.token)
	if err != nil {
		return false
	}
	old := r.tree.Get(path)
	if e := reconcile.MarkReplaced(reconcile.Publish(old, attrs, op.by), old, false, r.catalog.Horizon()); e != nil {
		op.commit(newVersion{path: path, entry: op.after(old, e), base: old})
		_ = r.catalog.WriteAhead() // on failure it is logged with what comes next
	}
	return true
}

// followedName returns the name that the change of a path to e waits for, or "". A peer has renamed a file that is open
// here, and the new name is not downloaded. The open file can only follow to a file on the disk.
func (r *Replica) followedName(in *incoming, e *merkle.Entry) string {
	if !r.o.Lazy || e == nil || e.Live() || time.Since(in.came) > maxArrival {
		return ""
	}
	if to := r.arrivedAs(in.path, e); to != "" && r.isNotDownloaded(to) && r.root.InUse(in.path) {
		return to
	}
	return ""
}
