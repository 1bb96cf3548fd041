package dryscan

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"slices"
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/inspect/dryrun"
	"resonate/internal/engine/safety/firstscan"
	"resonate/internal/engine/safety/triage"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder"
	"resonate/internal/folder/ignore"
	"resonate/internal/folder/samefile"
	"resonate/merkle"
	"resonate/pkg/appfiles/gitrepo"
	"resonate/pkg/fs/safefs"
)

// A walkedPath is a path that the walk has reached.
type walkedPath struct {
	path       string
	dirUnclear bool // as in triage.Change
}

// directory adds the paths in a directory that the disk or the tree has. list is its content on disk.
// at is the place of those paths, without their names.
func (s *Scan) directory(ctx context.Context, at walkedPath, list []safefs.Stat) error {
	dir, positions := at.path, make(map[string]int, len(list))
	for name := range s.tree.Names(dir) {
		positions[name] = -1
	}
	if slices.ContainsFunc(list, func(e safefs.Stat) bool {
		return e.Name == ignore.Name || e.Name == ignore.GitName || e.Name == gitrepo.DirName
	}) {
		for _, name := range []string{ignore.Name, ignore.GitName} { // a user's edit may have released files
			_, _ = s.Folder.Rules.Refresh(dir, name, "", catalog.ForRules{Catalog: s.catalog}) // the pass reports an unusable file
		}
	}
	keptRules := s.Folder.Rules.Kept(dir)
	if keptRules != nil {
		positions[ignore.Name] = -1
	}
	for i, stat := range list {
		positions[stat.Name] = i
	}
	for _, name := range slices.Sorted(maps.Keys(positions)) {
		at.path = merkle.Join(dir, name)
		switch i := positions[name]; {
		case folder.IsOurs(at.path) || folder.IsBeside(at.path):
		case i >= 0 && list[i].Err != nil:
			s.add(s.synced(at.path)).Problem = cause(list[i].Err)
			s.keepBelow(at.path)
		case i < 0 || folder.KindOf(list[i].Info.Kind) == 0:
			if it := s.missing(at); name == ignore.Name {
				it.Rules = keptRules
			}
			s.missingBelow(at)
		default:
			if err := s.found(ctx, at, list[i].Info); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// found adds a path that is on disk, and all below it.
func (s *Scan) found(ctx context.Context, at walkedPath, info safefs.Info) error {
	isDir := info.Kind == safefs.Dir
	if s.Folder.Rules.IsBind(at.path, info) {
		s.catalog.NoteBind(at.path, info.Inode)
	}
	if isDir {
		s.Folder.Rules.NoteMount(at.path, info.Device)
	} else {
		s.leaveToOthers(at.path)
	}
	s.trash.Examine(at.path)
	s.Folder.Rules.NoteFound(at.path, info, catalog.ForRules{Catalog: s.catalog})
	var it *dryrun.Item
	if s.catalog.Ignores(at.path, isDir) {
		it = s.missing(at) // a synced path of another kind may be gone
		it.Ignored, it.Found = true, &merkle.Attributes{Kind: folder.KindOf(info.Kind)}
	} else {
		it = s.present(ctx, at, info)
	}
	if catalog.IsRuleFile(at.path) && info.Kind == safefs.File {
		it.Rules = s.readRules(at.path)
	}
	if !isDir || it.Ignored {
		s.missingBelow(at)
		return nil
	}
	list, err := s.Folder.Root.StatDir(at.path)
	if err != nil {
		it.Problem = cause(err)
		s.keepBelow(at.path)
		return nil
	}
	return s.directory(ctx, walkedPath{path: at.path, dirUnclear: it.Held == dryrun.HeldOldCopy || it.Held == dryrun.HeldUndo}, list)
}

func (s *Scan) add(it dryrun.Item) *dryrun.Item {
	s.items = append(s.items, &it)
	return &it
}

// synced returns the item of a path that is as its record has it.
func (s *Scan) synced(path string) dryrun.Item {
	it := dryrun.Item{Path: path, Entry: s.tree.Get(path)}
	if it.Entry != nil {
		it.Synced = it.Entry.Version.Vector
	}
	if it.Entry.Live() {
		it.Found = &it.Entry.Attributes
	}
	return it
}

// keepBelow adds the entries below a directory that cannot be listed. They count as unchanged.
func (s *Scan) keepBelow(dir string) {
	for path := range s.tree.List(merkle.Listing{Path: dir, Deleted: true}) {
		s.add(s.synced(path))
	}
}

// missingBelow adds the entries below a path that is not a directory on disk, or is ignored.
func (s *Scan) missingBelow(at walkedPath) {
	for at.path = range s.tree.List(merkle.Listing{Path: at.path, Deleted: true}) {
		s.missing(at)
	}
}

// missing adds a path that the scan does not find.
func (s *Scan) missing(at walkedPath) *dryrun.Item {
	s.leaveToOthers(at.path)
	it, rec := s.add(s.synced(at.path)), s.catalog.Record(at.path)
	switch presence := s.catalog.Presence(at.path); {
	case presence == catalog.NoVersion, presence == catalog.Evicted:
	case presence == catalog.Ignored, presence == catalog.Unselected:
		it.Found, it.Ignored, it.Lacking = nil, true, s.catalog.CurrentDisk(at.path).Kind == 0
	case presence == catalog.Unstorable:
		_, err := s.Folder.Root.Lstat(at.path) // it is found if it only clashes with a name, which may go
		it.Found, it.Refused, it.Lacking = nil, err != nil, err == nil
	case presence == catalog.Missing, presence == catalog.Withheld, rec.Ignored:
		it.Found, it.Lacking = nil, true
	default:
		s.changed(it, at, triage.Change{})
	}
	return it
}

// leaveToOthers is called for a path that is no directory on the disk. One that stood for more is not deleted.
func (s *Scan) leaveToOthers(path string) {
	if s.catalog.LastDisk(path).Kind == merkle.Dir && s.catalog.HasUnselectedContent(path) {
		s.catalog.SetRecord(path, nil)
	}
}

// present adds a path that is on disk, and is not ignored.
func (s *Scan) present(ctx context.Context, at walkedPath, info safefs.Info) *dryrun.Item {
	it, rec := s.add(s.synced(at.path)), s.catalog.Record(at.path)
	if rec != nil && rec.Kind == merkle.Dir && rec.Inode != info.Inode && s.Folder.Volume.StableIDs() {
		s.reused = append(s.reused, at.path)
	}
	switch {
	case rec != nil && rec.Behind && it.Entry.Live() && folder.SameDisk(rec.Disk(), info): // an earlier version
		it.Found, it.Lacking = &merkle.Attributes{Kind: rec.Kind, Mode: rec.Mode, Size: rec.Size}, true
		return it
	case rec != nil && rec.Behind:
		s.catalog.SetRecord(at.path, new(catalog.Record))
	case rec != nil && it.Entry.Live() && s.isAsRecorded(rec, info):
		if info.Links > 1 {
			s.names[samefile.KeyOf(rec.Disk())] = false
		}
		return it
	}
	judgedByContent := s.rules.Backups.LostVersions.Saved() != nil || firstscan.Overrides(at.path)
	c, err := s.examine(ctx, at.path, info, it.Entry.Live() || judgedByContent)
	switch {
	case err != nil:
		it.Problem = cause(err)
	case rec != nil && !it.Entry.Live() && isSameDir(rec, c): // it stayed behind when a peer deleted it
		it.Found = c.Attrs
	case s.keepsRefresh(at.path, it.Entry, c.Attrs):
	default:
		s.names[samefile.KeyOf(c.Disk)] = true
		s.changed(it, at, c)
	}
	return it
}

// keepsRefresh reports whether a file only refreshes the synced git index e, so that it is not sent.
func (s *Scan) keepsRefresh(path string, e *merkle.Entry, found *merkle.Attributes) bool {
	return s.indexes.IsRefresh(path, e, found) && found.Content != e.Content && !s.rules.Backups.LostVersions.Unsent(e)
}

// isAsRecorded reports whether the stat of a path proves that it has not changed.
func (s *Scan) isAsRecorded(rec *catalog.Record, info safefs.Info) bool {
	e := changecheck.Evidence{Unwatched: true, Tick: s.tick, Now: time.Now().UnixNano(), KeepOwner: s.KeepOwner}
	return changecheck.Compare(rec.Disk(), info, e) == changecheck.Same
}

// isSameDir reports whether c is a directory with the metadata of a record.
func isSameDir(rec *catalog.Record, c triage.Change) bool {
	d := rec.Disk()
	return d.Kind == merkle.Dir && c.Disk.Kind == merkle.Dir && d.Mode == c.Disk.Mode && d.XattrHash == c.Disk.XattrHash && d.Owner == c.Disk.Owner
}

// examine reads the attributes of a path. Of a file it only checks that it can be opened, unless content is set.
func (s *Scan) examine(ctx context.Context, path string, info safefs.Info, content bool) (c triage.Change, err error) {
	c.Attrs, c.Disk = &merkle.Attributes{Kind: folder.KindOf(info.Kind)}, folder.DiskOf(info)
	switch a := c.Attrs; a.Kind {
	case merkle.Dir:
		a.Mode = info.Mode
	case merkle.Symlink:
		a.MTime = info.MTime
		a.Target, err = s.Folder.Root.Readlink(path)
	default:
		a.Mode, a.Size, a.MTime = info.Mode, info.Size, info.MTime
		if c.Blocks, err = s.read(ctx, path, content); content {
			a.Content = c.Blocks.Root()
		}
	}
	if a, failed := s.Folder.AttributesAt(path); failed == nil {
		a.On(&c.Disk)
		c.Attrs.Xattrs, c.Attrs.Owner = a.Xattrs, a.Name
	} else { // they count as unchanged
		c.Disk = folder.WithAttributes(c.Disk, s.catalog.CurrentDisk(path))
	}
	return c, err
}

// read opens a file. If content is set, it returns its blocks, which are not nil then.
func (s *Scan) read(ctx context.Context, path string, content bool) (blocks merkle.BlockList, err error) {
	f, err := s.Folder.Root.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if !content {
		return nil, nil
	}
	if blocks, s.buf, err = merkle.SplitFile(s.Folder.Reader(ctx, f, false), s.buf); blocks == nil {
		blocks = merkle.BlockList{}
	}
	return blocks, err
}

// readRules returns the text of a file of ignore rules, or nil if it cannot be used.
func (s *Scan) readRules(path string) []byte {
	f, err := s.Folder.Root.OpenFile(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, ignore.MaxSize+1))
	if err != nil || len(text) > ignore.MaxSize {
		return nil
	}
	return text
}

// cause returns the text of an error without the path, which the item has.
func cause(err error) string {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		err = e.Err
	}
	return err.Error()
}
