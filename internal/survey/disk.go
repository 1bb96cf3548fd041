package survey

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"resonate/beneath"
	"resonate/control"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
)

// A Daemon is a running node.
type Daemon interface {
	Status(ctx context.Context) (control.Status, error)
	Tree(ctx context.Context, q control.TreeQuery) (control.TreePage, error)
}

// Of lists a folder from folder.Peek. It takes the synced versions from d, or from the index if d is nil. It reads the
// directories at once, and new files when their content is needed. The folder must stay open until then.
func Of(ctx context.Context, fo *folder.Folder, d Daemon, name string) (l Listing, err error) {
	w := &walk{ctx: ctx, fo: fo, known: map[string]known{}, items: map[string]Item{}}
	l = Listing{Header: Header{Name: name}, Ignores: func(path string) bool { return fo.Rules.Ignored(path, false) }}
	if d != nil {
		l.Mode, err = w.ask(d)
	} else {
		err = w.load()
	}
	if err == nil {
		err = w.directory("")
	}
	if err != nil {
		return Listing{}, err
	}
	for path, k := range w.known { // not found on disk
		if k.stored && !fo.Rules.Ignored(path, k.Kind == kindDir) {
			k.Item = Item{Path: path, Kind: kindDeleted, Version: k.Version, Edited: true}
		}
		w.items[path] = k.Item
	}
	if fo.Marker.Folder.Shared {
		l.Folder = fmt.Sprintf("%x", fo.Marker.Folder.ID)
	}
	paths := slices.SortedFunc(maps.Keys(w.items), ComparePaths)
	l.Items = func(yield func(Item, error) bool) {
		for _, path := range paths {
			if err := ctx.Err(); !yield(w.items[path], err) || err != nil {
				return
			}
		}
	}
	return l, nil
}

// A walk compares a folder with its index.
type walk struct {
	ctx   context.Context
	fo    *folder.Folder
	known map[string]known // what the index has, until the path is found on disk
	items map[string]Item
	buf   []byte
}

// known is a synced version, and the file that held it.
type known struct {
	Item
	stored bool                    // it should be on disk
	holds  func(beneath.Info) bool // reports whether a file is known to hold it; nil: none is
}

// ask reads the tree of a running node, which has locked the index. It returns the node's mode.
func (w *walk) ask(d Daemon) (mode string, err error) {
	s, err := d.Status(w.ctx)
	for q, more := (control.TreeQuery{Deleted: true, Versions: true}), true; more && err == nil; {
		var page control.TreePage
		page, err = d.Tree(w.ctx, q)
		for _, e := range page.Entries {
			k := known{Item: Item{Path: e.Path, Kind: e.Kind, Content: e.Hash + e.Target}}
			if k.Version, err = base64.StdEncoding.DecodeString(e.Version); err != nil {
				return "", fmt.Errorf("the daemon's version of %q: %w", e.Path, err)
			}
			k.stored = e.Kind != kindDeleted && s.OnDemand == nil
			if e.Kind == kindFile && e.MTime != nil {
				size, mtime := e.Size, e.MTime.UnixNano()
				k.Size, k.Mode = size, e.Mode
				k.holds = func(info beneath.Info) bool {
					return info.Kind == beneath.File && info.Size == size && info.MTime == mtime
				}
			}
			if q.After = e.Path; e.Path != "" {
				w.known[e.Path] = k
			}
		}
		more = page.More && len(page.Entries) > 0
	}
	return s.Mode, err
}

// load reads the index, if the folder has one.
func (w *walk) load() error {
	if w.fo.NewNode {
		return nil
	}
	x, err := index.OpenReadOnly(filepath.Join(w.fo.State, "index.db"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer x.Close()
	return x.Load(func(path string, r index.Record) error {
		e := r.Entry
		if e == nil {
			return nil
		}
		it := Item{Path: path, Kind: e.Kind.String(), Size: e.Size, Content: e.Target, Version: merkle.EncodeVector(e.Version.Vector)}
		if e.Kind == merkle.File {
			it.Content, it.Mode = e.Content.String(), octal(e.Mode)
		}
		k := known{Item: it, stored: e.Live() && r.Disk.Kind != 0 && !r.Behind && !r.Ignored}
		if d := r.Disk; k.stored {
			k.holds = func(info beneath.Info) bool {
				return folder.SameDisk(d, info) && (d.CTime == 0 || d.CTime == info.CTime)
			}
		}
		w.known[path] = k
		return w.ctx.Err()
	})
}

func octal(mode uint32) string { return fmt.Sprintf("%04o", mode) }

// directory adds the contents of a directory.
func (w *walk) directory(dir string) error {
	list, err := w.fo.Root.StatDir(cmp.Or(dir, "."))
	if err != nil {
		return fmt.Errorf("list %s: %w", filepath.Join(w.fo.Root.Name(), dir), err)
	}
	for _, e := range list {
		path, isDir := merkle.Join(dir, e.Name), e.Info.Kind == beneath.Dir
		if isDir {
			w.fo.Rules.NoteMount(path, e.Info.Device)
		}
		if e.Err != nil || folder.KindOf(e.Info.Kind) == 0 || folder.IsOurs(path) || w.fo.Rules.Ignored(path, isDir) {
			continue
		}
		w.add(path, e.Info)
		if isDir {
			if err := w.directory(path); err != nil && path != "lost+found" {
				return err
			}
		}
	}
	return w.ctx.Err()
}

// add adds a path that is on disk.
func (w *walk) add(path string, info beneath.Info) {
	k, synced := w.known[path]
	delete(w.known, path)
	if k.holds != nil && k.holds(info) {
		w.items[path] = k.Item
		return
	}
	it := Item{Path: path, Kind: folder.KindOf(info.Kind).String(), Version: k.Version}
	switch it.Kind {
	case kindFile:
		it.Size, it.Mode = info.Size, octal(info.Mode&w.fo.AppliedMode())
		it.hash = func() string { return w.hash(path) }
	case kindLink:
		it.Content, _ = w.fo.Root.Readlink(path) // one that has just gone counts as changed
	}
	it.Edited = !synced || it.Kind != k.Kind || it.Mode != k.Mode || it.Size != k.Size || it.content() != k.Content
	w.items[path] = it
}

// hash returns the hash of a file's content, or "" if it cannot be read.
func (w *walk) hash(path string) string {
	f, err := w.fo.Root.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	var list merkle.BlockList
	if list, w.buf, err = merkle.SplitFile(w.fo.Reader(w.ctx, f, false), w.buf); err != nil {
		return ""
	}
	return list.Root().String()
}
