package placer

import (
	"time"

	"resonate/internal/engine/disk/metadata"
	"resonate/internal/engine/state/intent"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// A Put gives one path a new version.
type Put struct {
	intent.Change
	Content *Content // for a file; for a symlink, Prepare fills it. nil: there is none

	Expect     index.Disk // what is at the path; zero: nothing
	HasOld     bool       // a file that matches Expect must have the content Old
	InPlace    bool       // that file or symlink stays, and only gets the entry's metadata
	Unstorable bool       // the disk cannot store the entry, so the path is only cleared
	Away       string     // the temporary name for a file that is removed

	InGroup  bool // a group has just compared the file at the path with its record
	NoWriter bool // the group has just found that no program has the file at the path open for writing
}

// An Action is what the commit of a Put does. Between a directory and another kind, that is only the removal: the
// caller then prepares and commits the Put again, with nothing expected. That needs no flush.
type Action uint8

// The actions.
const (
	Nothing Action = iota
	Create
	Swap
	Remove
	SetMetadata
	MakeDir
	RemoveDir
)

// Action returns what has to be done.
func (p *Put) Action() Action {
	want, have := p.Entry.Kind, p.Expect.Kind
	if p.Unstorable {
		want = merkle.Tombstone
	}
	switch {
	case have == 0 && want == merkle.Tombstone:
		return Nothing
	case have == 0 && want == merkle.Dir:
		return MakeDir
	case have == 0:
		return Create
	case have == merkle.Dir && want == merkle.Dir:
		return SetMetadata
	case have == merkle.Dir:
		return RemoveDir
	case want == merkle.Dir, want == merkle.Tombstone:
		return Remove
	case p.InPlace:
		return SetMetadata
	}
	return Swap
}

// A Prepared is a Put whose intent is logged. One that only has its Put set does nothing.
type Prepared struct {
	Put
	Does Action

	pl         *Placer
	goal       metadata.Limited // for SetMetadata
	attributes bool             // the owner and the extended attributes are to be set
	idle       bool             // the disk already matches the entry
}

// NeedsFlush reports whether the log and Content.ToFlush must be on the disk before Commit. If the caller waits for
// that in the background, it prepares the put again afterwards: the path may have changed, and the intent has to be the
// last one of its path.
func (p *Prepared) NeedsFlush() bool { return p.Does != Nothing && !p.idle }

// Prepare logs the intent of a put. It changes nothing in the folder.
func (pl *Placer) Prepare(put Put) (Prepared, error) {
	p := Prepared{Put: put, Does: put.Action(), pl: pl}
	if p.Content == nil {
		p.Content = new(Content)
	}
	err := p.prepare()
	return p, err
}

func (p *Prepared) prepare() error {
	pl := p.pl
	switch p.Does {
	case Swap:
		if err := pl.mayDisplace(p.Path); err != nil {
			return err
		}
		if err := pl.dropPartialSuffix(p.Content); err != nil {
			return err
		}
		return p.intendPut()
	case Create:
		return p.intendPut()
	case Remove:
		if err := pl.mayDisplace(p.Path); err != nil {
			return err
		}
		if p.Entry.IsDir() {
			return pl.Intend(intent.ClearFile(p.Change, p.Away))
		}
		return pl.Intend(intent.Delete(p.Change, p.Away))
	case RemoveDir:
		if p.Entry.Live() && !p.Unstorable { // so that the flush covers the file
			return p.intendPut()
		}
		return pl.Intend(intent.Delete(p.Change, ""))
	case MakeDir:
		return pl.Intend(intent.Dir(p.Change))
	case SetMetadata:
		return p.intendMetadata()
	}
	return nil
}

func (p *Prepared) intendPut() error {
	if err := p.pl.complete(p.Content, p.Path, p.Entry); err != nil {
		return err
	}
	if err := p.pl.inherit(p.Content, p.Path, p.Entry, p.Does == Swap); err != nil {
		return err
	}
	p.Blocks = p.Content.blocks
	return p.pl.Intend(intent.Put(p.Change, p.Content.temp, p.Content.disk))
}

func (p *Prepared) intendMetadata() error {
	p.goal = p.pl.Metadata.Limit(p.Path, p.Entry, p.Expect)
	if p.Entry.Kind == merkle.File && p.pl.Folder.DatesArrivals.Load() {
		p.goal.Entry = reconcile.WithDate(p.goal.Entry, p.localDate())
	}
	pl, e, goal := p.pl, p.goal.Entry, p.Expect
	p.attributes = pl.Metadata.MayDiffer(p.Expect, e)
	p.idle = !p.attributes && metadata.HasMode(pl.Folder, goal.Mode, e) && (e.IsDir() || goal.MTime == e.MTime)
	if e.IsDir() {
		if p.idle {
			return nil
		}
		return pl.Intend(intent.Dir(p.Change))
	}
	goal.MTime = e.MTime
	if applied := pl.Folder.StoredMode(e.Kind); e.Kind == merkle.File {
		goal.Mode = goal.Mode&^applied | pl.Folder.ModeFor(&e.Attributes)&applied
	}
	if p.attributes {
		goal.XattrHash = merkle.XattrHash(e.Xattrs)
	}
	return pl.Intend(intent.Metadata(p.Change, goal))
}

// localDate returns the mtime for a file that keeps its content, on a node that dates arrivals. It stays, unless a user
// has touched the file on another machine.
func (p *Prepared) localDate() int64 {
	if mine := p.pl.Metadata.Catalog.Tree.Get(p.Path); mine.Live() && mine.MTime != p.Entry.MTime && reconcile.Related(mine, p.Entry) {
		return time.Now().UnixNano()
	}
	return p.Expect.MTime
}

// PrepareBatch logs that n puts are to be made together, so that the next start completes them after a crash. part
// returns the Change and the Content of each. After one flush for all, the caller prepares and commits each of them.
func (pl *Placer) PrepareBatch(n int, part func(i int) (intent.Change, *Content)) error {
	intents := make([]index.Intent, n)
	for i := range intents {
		change, c := part(i)
		if err := pl.inherit(c, change.Path, change.Entry, true); err != nil {
			return err
		}
		change.Blocks = c.blocks
		intents[i] = intent.BatchPart(change, c.temp, c.disk)
	}
	return pl.Intend(intents...)
}
