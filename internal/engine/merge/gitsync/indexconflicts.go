package gitsync

import (
	"errors"
	"io/fs"
	"maps"
	"slices"

	"resonate/internal/engine/transfer"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles/gitrepo"
)

// The files of a repository win their conflicts one by one. With one side's commit and the other side's index, the next
// commit would undo the first. So when the repository is at rest, the index of the side whose commit HEAD names gets
// the name, and the other becomes the conflict copy. Any node does that, since the authors may be away. They all write
// the same contents under the same names.

// noteForSides is called with each file that names objects. It has the indexes of its repository judged again.
func (g *Guard) noteForSides(path string, f gitrepo.File) {
	if _, isCopy := reconcile.ParseCopy(path); isCopy && f.Role == gitrepo.Index && g.o.TwoWay {
		g.indexCopies[path] = true
	}
	for copyPath := range g.indexCopies {
		if folder.Below(f.Dir)(copyPath) {
			g.indexCopies[copyPath] = true
		}
	}
}

// judgeSides judges the conflict copies of indexes whose repositories are at rest.
func (g *Guard) judgeSides() {
	if len(g.indexCopies) == 0 {
		return
	}
	for _, path := range slices.Sorted(maps.Keys(g.indexCopies)) {
		if e := g.tree.Get(path); !e.Live() || !reconcile.IsCopy(path, e) {
			delete(g.indexCopies, path)
			continue
		}
		f, _ := reconcile.GitFile(path)
		if !g.indexCopies[path] || g.o.Host.Unsettled(folder.Below(f.Dir)) || g.isIndexLocked(path) {
			continue
		}
		g.indexCopies[path] = false
		if err := g.followHead(f, path); err != nil {
			g.o.Log.Warn("cannot give a git repository the index of its last commit", "path", path, "cause", err, "remedy", "git reset")
		}
	}
}

// isIndexLocked reports whether git is about to replace the index that has a conflict copy.
func (g *Guard) isIndexLocked(copyPath string) bool {
	c, _ := reconcile.ParseCopy(copyPath)
	return g.o.Folder.DiskAt(c.Path+".lock").Kind != 0
}

// followHead lets the index f and its conflict copy change places, if the copy goes with the commit that HEAD names.
func (g *Guard) followHead(f gitrepo.File, copyPath string) error {
	c, _ := reconcile.ParseCopy(copyPath)
	index, other := g.tree.Get(c.Path), g.tree.Get(copyPath)
	if !reconcile.IndexYields(index, other, g.lastToMoveHead(f)) {
		return nil
	}
	if index.MTime > g.o.Folder.DiskAt(copyPath).CTime {
		return nil // a user has written the index since the conflict, as by the advised "git reset"
	}
	text, otherText := g.Read(c.Path), g.Read(copyPath)
	if transfer.BlocksIn(text).Root() != index.Content || transfer.BlocksIn(otherText).Root() != other.Content {
		return nil // one is not downloaded, or has just changed
	}
	kept := reconcile.ConflictPath(c.Path, index)
	temp, err := g.writeTemp(text, index.Mode)
	if err != nil {
		return err
	}
	if err := g.placer.AddNew("git.index", temp, kept); err != nil {
		if g.o.Temps.RemoveOrRetry("git.unneeded", temp); !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	g.noteRepair(f.Dir, kept)
	g.Indexes.adopted[c.Path] = other
	if err := g.replace(c.Path, text, otherText, other.Mode); err != nil {
		return err
	}
	g.o.Log.Info("a git index was changed on two machines: the one of the last commit stays", "path", c.Path, "other", kept)
	defer g.noteRepair(f.Dir, copyPath)
	return g.placer.ToHistory(copyPath)
}

// lastToMoveHead returns the node that has last changed which commit HEAD names, in the work tree of f.
func (g *Guard) lastToMoveHead(f gitrepo.File) (node merkle.NodeID) {
	own := f.Dir
	if f.WorkTree != "" {
		own = merkle.Join(f.Dir, f.WorkTree)
	}
	head := merkle.Join(own, gitrepo.HeadName)
	// The first of these that exists tells who has moved the branch. A gc may have packed the ref, and keeps its log.
	branch := []string{gitrepo.TableListName}
	if _, ref := gitrepo.ParseRef(g.Read(head)); ref != "" {
		branch = append(branch, ref, gitrepo.LogName(ref), gitrepo.PackedRefsName)
	}
	last := g.tree.Get(head)
	for _, name := range branch {
		if e := g.tree.Get(merkle.Join(f.Dir, name)); e.Live() {
			if !last.Live() || isOlder(last, e) {
				last = e
			}
			break
		}
	}
	if !last.Live() {
		return node
	}
	return last.Version.Origin().Node
}
