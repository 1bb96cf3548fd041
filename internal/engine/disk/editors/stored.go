package editors

import (
	"maps"
	"slices"

	"resonate/internal/folder/statefile"
	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

// maxAppended is how many items are appended to the saved list before it is written again.
const maxAppended = 1024

// stored is the stored form of a List. The numbers of the fields are part of the format.
type stored struct {
	replaced []replaced
	renamed  []Rename
	arrivals []arrival // the oldest first
	loaded   []string
	boot     string // to which the last two belong
}

func (s *stored) fields(c *wire.Codec) {
	wire.List(c, 1, &s.replaced, maxListed+maxAppended, func(f *replaced, c *wire.Codec) {
		wire.String(c, 1, &f.path)
		merkle.EntryField(c, 2, &f.opened)
		wire.Array(c, 3, f.content[:])
		wire.Uint(c, 4, &f.inode)
		wire.Fixed(c, 5, &f.since)
		wire.Fixed(c, 6, &f.times.Access)
		wire.Fixed(c, 7, &f.times.Modify)
		wire.Bool(c, 8, &f.unread)
		wire.Fixed(c, 9, &f.came)
		wire.Bool(c, 10, &f.byLock)
		wire.Bool(c, 11, &f.savedOver)
	})
	wire.List(c, 2, &s.renamed, maxListed, func(r *Rename, c *wire.Codec) {
		wire.String(c, 1, &r.Old)
		wire.String(c, 2, &r.New)
	})
	wire.List(c, 3, &s.arrivals, maxArrivals+maxAppended, func(a *arrival, c *wire.Codec) {
		wire.String(c, 1, &a.path)
		wire.Array(c, 2, a.content[:])
		wire.Fixed(c, 3, &a.placed)
		wire.Fixed(c, 4, &a.times.Access)
		wire.Fixed(c, 5, &a.times.Modify)
		wire.Uint(c, 6, &a.times.Inode)
		wire.Fixed(c, 7, &a.times.Birth)
		wire.Array(c, 8, a.previous.Content[:])
		wire.Fixed(c, 9, &a.previous.Size)
		wire.Bool(c, 10, &a.wasRead)
		wire.Uint(c, 11, &a.fate)
		wire.Bool(c, 12, &a.renamed)
		wire.List(c, 13, &a.older, maxOlder, func(p *Previous, c *wire.Codec) {
			wire.Array(c, 1, p.Content[:])
			wire.Fixed(c, 2, &p.Size)
		})
		wire.Fixed(c, 14, &a.previous.MTime)
	})
	wire.String(c, 4, &s.boot)
	wire.Strings(c, 5, &s.loaded, maxLoaded+maxAppended)
}

func (l *List) save() {
	if !l.changed {
		return
	}
	l.changed, l.appendable = false, maxAppended
	s := stored{renamed: l.renamed, loaded: l.loaded, boot: l.Boot}
	for _, a := range l.sortedArrivals() {
		s.arrivals = append(s.arrivals, *a)
	}
	for _, path := range slices.Sorted(maps.Keys(l.replaced)) {
		s.replaced = append(s.replaced, *l.replaced[path])
	}
	if err := statefile.Editors.Write(l.Folder.State, wire.Append(nil, s.fields)); err != nil {
		l.appendable = 0
		l.Log.Warn("cannot save the list of files that changed under a program: save and close them before a restart", "cause", err)
	}
}

// appendToSaved stores an item at once, so that it outlasts a kill. It takes the place of an earlier one of its path.
func (l *List) appendToSaved(item stored) {
	if l.appendable == 0 {
		l.changed = true
		if l.save(); l.appendable == 0 {
			return
		}
	}
	l.appendable--
	if statefile.Editors.Append(l.Folder.State, wire.Append(nil, item.fields)) != nil { // the next save tries again, and reports it
		l.changed, l.appendable = true, 0
	}
}

// Load reads the list of an earlier run.
func (l *List) Load() {
	var s stored
	if err := statefile.Editors.LoadMessage(l.Folder.State, s.fields); err != nil {
		l.Log.Warn("cannot read the list of files that changed under a program: open them again before you save", "cause", err)
		return
	}
	for _, f := range s.replaced[max(0, len(s.replaced)-maxListed):] {
		l.resume(&f)
	}
	if l.renamed = s.renamed; s.boot != l.Boot {
		s.loaded = nil
		for i := range s.arrivals { // a text still shows its base: editors restore sessions, and Windows has no boot ID
			s.arrivals[i].fate, s.arrivals[i].wasRead = unfollowed, false
		}
	}
	l.resumeArrivals(s.arrivals)
	for _, path := range s.loaded {
		if !l.isLoaded(path) {
			l.addLoaded(path)
		}
	}
}
