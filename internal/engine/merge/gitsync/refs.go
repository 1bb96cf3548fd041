package gitsync

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/transfer"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles/gitrepo"
)

// "git gc" moves each loose ref into packed-refs. If another machine has moved that ref meanwhile, its loose ref hides
// the packed one, although no file has a conflict. The hidden value is then written as the conflict copy that it would
// have become without the gc.
//
// After a backup was restored, a node has lost versions that its vectors and its peers say that it has seen. The order
// of the stamps then shows what was made without what.

// beforePacked notes the new values in a peer's packed-refs that are hidden by loose refs which the peer has not seen.
func (g *Guard) beforePacked(dir, temp string, theirs *merkle.Entry, from reconcile.Sender) error {
	packed, _ := gitrepo.ParsePacked(g.Read(temp))
	changed := make(map[string]bool)
	for path, attrs := range g.o.Host.Paths().Changes() {
		changed[path] = gitrepo.RoleOf(path) == gitrepo.Ref && g.isNewContent(path, attrs)
	}
	var hidden []hiddenTip
	for _, tip := range packed.ChangedSince(g.packed(dir)) {
		path := merkle.Join(dir, tip.Ref)
		if e := g.tree.Get(path); !changed[path] && !from.Missed(e) && !g.lostBefore(theirs, e) {
			continue
		}
		if g.loose(dir, tip.Ref) != "" && !g.hadValue(path, tip, anyVersion) {
			hidden = append(hidden, hiddenTipOf(dir, tip, theirs))
		}
	}
	return g.noteHidden(hidden...)
}

// Hiding returns the loose refs that would hide other values in the packed-refs file for path, whose text is in file.
func (g *Guard) Hiding(path, file string) (refs []string) {
	dir, _ := merkle.SplitPath(path)
	packed, _ := gitrepo.ParsePacked(g.Read(file))
	for _, tip := range packed.ChangedSince(gitrepo.Packed{}) {
		if ref := merkle.Join(dir, tip.Ref); g.tree.Kind(ref) == merkle.File && g.loose(dir, tip.Ref) != tip.ID {
			refs = append(refs, ref)
		}
	}
	return refs
}

// lostBefore reports whether this node has made the announced version theirs, lost it, and then made mine.
func (g *Guard) lostBefore(theirs, mine *merkle.Entry) bool {
	return theirs.Version.Origin().Node == g.o.Folder.Marker.Node && g.o.Host.Unsent(mine) && isOlder(theirs, mine)
}

// isOlder reports whether the content of a was made before that of b, by the clocks of their authors.
func isOlder(a, b *merkle.Entry) bool { return a.Version.Origin().Stamp < b.Version.Origin().Stamp }

// beforeLoose notes the packed value of a ref, if this node has packed it and a peer has moved it meanwhile. The peer
// cannot do that if it got packed-refs earlier, does not know that this node was restored, or is of an earlier release.
func (g *Guard) beforeLoose(f gitrepo.File, path, temp string, theirs *merkle.Entry) error {
	mine, packed := g.tree.Get(path), g.tree.Get(merkle.Join(f.Dir, gitrepo.PackedRefsName))
	packedHere := mine != nil && !mine.Live() && mine.Version.Author == g.o.Folder.Marker.Node && packed.Live()
	// The vector alone proves nothing: the peer may have joined its version with the deletion already.
	builtOn := func(e *merkle.Entry) bool {
		return theirs.Version.Vector.Covers(e.Version.Vector) && !isOlder(theirs, e)
	}
	if !packedHere || builtOn(mine) {
		return nil
	}
	tip := gitrepo.Tip{Ref: f.Name, ID: g.packed(f.Dir).ID(f.Name)}
	loose, _ := gitrepo.ParseRef(g.Read(temp))
	if tip.ID == "" || loose == "" || g.hadValue(path, tip, builtOn) {
		return nil
	}
	return g.noteHidden(hiddenTipOf(f.Dir, tip, packed))
}

// BeforeRestore is called before a file that is missing in an old copy of the folder is fetched again. temp has its
// content, and restored is Mismatch.Restored. If the file is a loose ref that was packed in that copy since, its packed
// value is kept.
func (g *Guard) BeforeRestore(path, temp string, restored int64) error {
	f, _ := gitrepo.Locate(path)
	if !g.o.TwoWay || f.Role != gitrepo.Ref || f.WorkTree != "" || temp == "" || g.loose(f.Dir, f.Name) != "" {
		return nil
	}
	packedPath := merkle.Join(f.Dir, gitrepo.PackedRefsName)
	disk := g.o.Folder.DiskAt(packedPath)
	repacked := disk.MTime >= restored
	if synced := g.tree.Get(packedPath); restored <= 0 && synced.Live() { // the dates tell nothing
		repacked = transfer.BlocksIn(g.Read(packedPath)).Root() != synced.Content
	}
	if !repacked {
		return nil
	}
	tip := gitrepo.Tip{Ref: f.Name, ID: g.packed(f.Dir).ID(f.Name)}
	loose, _ := gitrepo.ParseRef(g.Read(temp))
	if tip.ID == "" || loose == "" || g.hadValue(path, tip, anyVersion) {
		return nil
	}
	// The file may be unread or held, so that no version of it can give the copy its name.
	made := merkle.Version{Author: g.o.Folder.Marker.Node, Stamp: merkle.Stamp(time.Unix(0, disk.MTime).UnixMicro())}
	return g.writeCopy(f.Dir, tip, loose, &merkle.Entry{Mode: disk.Mode, Version: made})
}

func anyVersion(*merkle.Entry) bool { return true }

// writeCopy makes tip, which is from the given version of packed-refs, a conflict copy of its ref. It does nothing if
// the ref has moved on from there to its current value, or has such a copy.
func (g *Guard) writeCopy(dir string, tip gitrepo.Tip, current string, packed *merkle.Entry) error {
	path := merkle.Join(dir, tip.Ref)
	to := reconcile.ConflictPath(path, packed)
	hasTip := func(file string) bool { return slices.Equal(g.Read(file), tip.Text()) }
	if tip.ID == current || g.precedes(dir, tip, current) || g.tree.Get(to) != nil || slices.ContainsFunc(g.copiesOf(path), hasTip) {
		return nil
	}
	if err := folder.Allowed(to); err != nil {
		return err
	}
	temp, err := g.writeTemp(tip.Text(), packed.Mode)
	if err != nil {
		return err
	}
	parent, _ := merkle.SplitPath(to)
	if err = g.placer.AddDirs("git.mkdir", parent, placer.DefaultDirMode); err == nil {
		err = g.placer.AddNew("git.ref", temp, to)
	}
	if err != nil {
		g.o.Temps.RemoveOrRetry("git.unneeded", temp)
		if errors.Is(err, fs.ErrExist) {
			return nil
		}
		return fmt.Errorf("keep the other side's %s: %w", tip.Ref, err)
	}
	g.o.Log.Warn("a git ref was moved on two machines: both values are kept", "path", path, "kept", to)
	g.noteRepair(dir, to)
	return nil
}

// writeTemp writes a temporary file durably. An empty ref after a power loss would break the repository.
func (g *Guard) writeTemp(data []byte, mode uint32) (string, error) {
	root, temp := g.o.Folder.Root, g.o.Folder.TempName()
	_, err := root.WriteFile("git.write", temp+folder.Partial, data, mode, time.Now().UnixNano())
	if err == nil {
		err = root.Sync(temp + folder.Partial)
	}
	if err == nil {
		err = root.Move("git.whole", temp+folder.Partial, temp)
	}
	if err != nil {
		g.o.Temps.RemoveOrRetry("git.unneeded", temp+folder.Partial)
	}
	return temp, err
}

// MergePacked merges the conflict copy of a packed-refs file into that, and moves the copy to the history. Git would
// not see the refs in the copy.
func (g *Guard) MergePacked(copyPath string) error {
	dir, _ := merkle.SplitPath(copyPath)
	path, loser := merkle.Join(dir, gitrepo.PackedRefsName), g.tree.Get(copyPath)
	text, otherText := g.Read(path), g.Read(copyPath)
	named, ok := gitrepo.ParsePacked(text)
	other, otherOK := gitrepo.ParsePacked(otherText)
	if text == nil || otherText == nil || !ok || !otherOK || !loser.Live() {
		return fmt.Errorf("it or %s is missing, or is not a list of git refs: remove the copy by hand", path)
	}
	current := g.tree.Get(path)
	brought := current.Live() && !reconcile.Related(current, loser) // by a joining node, which moves no ref of the folder
	merged, displaced := gitrepo.MergePacked(g.baseOf(path, copyPath), named, other, func(old gitrepo.Tip, next string) bool {
		return (!brought || old.ID != named.ID(old.Ref)) && g.precedes(dir, old, next)
	})
	for _, tip := range displaced {
		if err := g.writeCopy(dir, tip, cmp.Or(g.loose(dir, tip.Ref), merged.ID(tip.Ref)), loser); err != nil {
			return err
		}
	}
	if err := g.replace(path, text, merged.Text(), loser.Mode); err != nil {
		return err
	}
	defer g.noteRepair(dir, copyPath)
	return g.placer.ToHistory(copyPath)
}

// replace replaces the content old of the file at path.
func (g *Guard) replace(path string, old, text []byte, mode uint32) error {
	if slices.Equal(old, text) {
		return nil
	}
	temp, err := g.writeTemp(text, mode)
	if err != nil {
		return err
	}
	if !slices.Equal(g.Read(path), old) {
		g.o.Temps.RemoveOrRetry("git.unneeded", temp)
		return fmt.Errorf("%s has changed in the meantime: try again", path)
	}
	defer g.o.Host.Decided(path)
	return g.o.Host.Replace(temp, path)
}

// baseOf returns the common ancestor of packed-refs and a conflict copy. It has no refs if that is unknown.
func (g *Guard) baseOf(path, copyPath string) (base gitrepo.Packed) {
	if rec := g.o.Catalog.Record(copyPath); rec != nil && len(rec.Before()) > 0 {
		e := rec.Before()[0]
		if text, err := g.o.Bases.Text(path, e, g.o.Bases.InMemory(e.Content)); err == nil {
			base, _ = gitrepo.ParsePacked(text)
		}
	}
	return base
}

// IsPacked reports whether path is that of a loose ref whose name is in packed-refs.
func (g *Guard) IsPacked(path string) bool {
	f, _ := gitrepo.Locate(path)
	return f.Role == gitrepo.Ref && g.packed(f.Dir).ID(f.Name) != ""
}

func (g *Guard) packed(dir string) gitrepo.Packed {
	p, _ := gitrepo.ParsePacked(g.Read(merkle.Join(dir, gitrepo.PackedRefsName)))
	return p
}

// loose returns the object that a loose ref names, or "".
func (g *Guard) loose(dir, ref string) string {
	id, _ := gitrepo.ParseRef(g.Read(merkle.Join(dir, ref)))
	return id
}

// rememberValue keeps the synced version of a loose ref for hadValue, before theirs replaces it. A node that only
// passes versions on has no other way to know the earlier values in a repository without reflogs.
func (g *Guard) rememberValue(path string, theirs *merkle.Entry) {
	mine, rec := g.tree.Get(path), g.o.Catalog.Record(path)
	isMine := func(e *merkle.Entry) bool { return merkle.SameEntry(e, mine) }
	if rec != nil && !slices.ContainsFunc(rec.Before(), isMine) {
		g.o.Bases.NoteReplaced(path, mine, theirs)
	}
}

// hadValue reports whether the loose ref at path had the value of tip, in a version that passes the test.
func (g *Guard) hadValue(path string, tip gitrepo.Tip, test func(*merkle.Entry) bool) bool {
	versions := []*merkle.Entry{g.tree.Get(path)}
	if rec := g.o.Catalog.Record(path); rec != nil {
		versions = append(versions, rec.Before()...)
	}
	content := transfer.BlocksIn(tip.Text()).Root()
	return slices.ContainsFunc(versions, func(e *merkle.Entry) bool { return e.Live() && e.Content == content && test(e) })
}

// precedes reports whether a reflog of either side shows that a ref has moved on from old to next.
func (g *Guard) precedes(dir string, old gitrepo.Tip, next string) bool {
	path := merkle.Join(dir, gitrepo.LogName(old.Ref))
	return slices.ContainsFunc(append(g.copiesOf(path), path), func(log string) bool { return gitrepo.Precedes(g.Read(log), old.ID, next) })
}

// copiesOf returns the conflict copies of path that are on the disk, published or not.
func (g *Guard) copiesOf(path string) (copies []string) {
	dir, _ := merkle.SplitPath(path)
	entries, _ := g.o.Folder.Root.ReadDir(dir) // a directory that cannot be read has none
	for _, e := range entries {
		if c, ok := reconcile.ParseCopy(merkle.Join(dir, e.Name)); ok && c.Of(path) {
			copies = append(copies, merkle.Join(dir, e.Name))
		}
	}
	return copies
}
