package gitsync

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles/gitrepo"
)

// A linked work tree has an entry in .git/worktrees, which git prunes on each machine that lacks the tree's path. The
// machine that has the tree refuses that. "git worktree remove" deletes the tree first, so nobody refuses it.

// pruneTime is for how long after a refused pruning deletions count as made without the entry. The same gc goes on to
// delete the objects that only the entry's index and HEAD have named.
const pruneTime = time.Minute

// examineEntry is Examine for the deletion of a file in the entry of a linked work tree.
func (g *Guard) examineEntry(f gitrepo.File, path string, theirs *merkle.Entry) (unread, needs bool) {
	entry := merkle.Join(f.Dir, f.WorkTree)
	backLink, head := merkle.Join(entry, gitrepo.BackLinkName), merkle.Join(f.Dir, gitrepo.HeadName)
	_, isCopy := reconcile.ParseCopy(path)
	isSetting := f.Name == "config.worktree" || f.Name == "info/sparse-checkout" // git deletes these only with the entry
	pruned := f.DefinesWorkTree() || isSetting || g.hasIncomingDeletion(backLink) || g.followsPruning(entry, theirs)
	if !pruned || isCopy || gitrepo.IsLock(path) || g.hasIncomingDeletion(head) || !g.tree.Get(head).Live() {
		return false, false
	}
	dotGit, exists := g.treeOf(entry)
	if !exists {
		return false, false
	}
	if inside, err := filepath.Rel(g.o.Folder.Root.Name(), dotGit); err == nil && filepath.IsLocal(inside) {
		if g.o.Host.Unsettled(folder.Below(filepath.ToSlash(inside))) { // the tree may be about to go too
			return true, false
		}
	}
	if f.DefinesWorkTree() {
		now := time.Now()
		g.pruned[entry], g.pruned[f.Dir], g.repaired[f.Dir] = now, now, now
	}
	return false, true
}

// followsPruning reports whether a deletion belongs to a refused pruning in dir, which is an entry or a git directory.
func (g *Guard) followsPruning(dir string, deletion *merkle.Entry) bool {
	at, ok := g.pruned[dir]
	return ok && time.UnixMicro(int64(deletion.Version.Stamp)).Before(at.Add(pruneTime))
}

// maxLink is the size of the largest file .git that is read.
const maxLink = 8 << 10

// treeOf returns the file .git of an entry's work tree, and whether that is on this machine and leads back to the
// entry. A peer chooses the path, so nothing else is read outside the folder.
func (g *Guard) treeOf(entry string) (dotGit string, exists bool) {
	dir := filepath.Join(g.o.Folder.Root.Name(), entry)
	dotGit = follow(dir, string(g.Read(merkle.Join(entry, gitrepo.BackLinkName))))
	volume := filepath.VolumeName(dotGit)
	onOtherHost := len(volume) > len("C:") && volume != filepath.VolumeName(dir)
	if filepath.Base(dotGit) != gitrepo.DirName || onOtherHost {
		return "", false
	}
	if info, err := os.Lstat(dotGit); err != nil || !info.Mode().IsRegular() || info.Size() > maxLink {
		return "", false
	}
	text, _ := os.ReadFile(dotGit)            // an unreadable one leads nowhere
	resolved, _ := filepath.EvalSymlinks(dir) // git writes paths without links
	target := follow(filepath.Dir(dotGit), strings.TrimPrefix(string(text), "gitdir: "))
	return dotGit, slices.Contains([]string{dir, resolved}, target)
}

// follow returns the path that a line in a file of the directory dir names.
func follow(dir, line string) string {
	path := filepath.Clean(strings.TrimSpace(line))
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, path)
}

func (g *Guard) hasIncomingDeletion(path string) bool {
	return slices.ContainsFunc(g.o.Host.Paths().Versions(path), func(e *merkle.Entry) bool { return !e.Live() })
}
