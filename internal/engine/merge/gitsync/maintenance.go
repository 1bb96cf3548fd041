package gitsync

import (
	"maps"
	"runtime"
	"strings"

	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/pkg/appfiles/gitrepo"
	"resonate/pkg/fs/safefs"
)

// Repacking and switching branches delete and rewrite many files, and lose nothing. They are no burst. The repository
// itself shows which changes are of that kind:
//
//   - a file in the work tree is as the index has it, or has left the index together with the disk;
//   - a deleted object is older than a pack that is there;
//   - a ref, a log or the index has changed, and nothing else in the git directory is in question.
//
// Nothing counts without a valid HEAD, so deleting or overwriting a repository is a burst.

// Routine returns those of the deleted or rewritten files that are git's routine work. tree has the synced versions.
// busy reports that git is still at work where some of the others are.
func (x *Indexes) Routine(tree *merkle.Tree, paths []string) (routine map[string]bool, busy bool) {
	s := inspection{
		Indexes: x, tree: tree, trees: workTrees{Folder: x.Folder},
		repositories: make(map[appfiles.Unit]*repository), checkouts: make(map[workTree]*checkout),
	}
	routine = make(map[string]bool)
	owners := make(map[string]*repository)
	for _, path := range paths {
		if u, role := appfiles.InRepository(path); u.Kind == appfiles.Git {
			owners[path] = s.repository(u)
			routine[path] = s.inGitDir(owners[path], path, role)
		} else if t, ok := s.trees.innermost(path); ok && t.unit().Kind == appfiles.Git {
			c := s.checkout(t)
			owners[path] = s.repository(t.unit())
			routine[path] = s.inWorkTree(c, path)
			busy = busy || c.locked && !routine[path]
		}
	}
	maps.DeleteFunc(routine, func(path string, is bool) bool { return !is || !owners[path].intact })
	return routine, busy
}

// An inspection remembers what one call of Routine has read.
type inspection struct {
	*Indexes
	tree         *merkle.Tree
	trees        workTrees
	repositories map[appfiles.Unit]*repository
	checkouts    map[workTree]*checkout
}

type repository struct {
	intact bool  // it has a HEAD, and has lost no object
	packed int64 // the mtime of its newest pack
}

type checkout struct {
	workTree
	files   map[string]gitrepo.Stat // in its index; nil if that cannot be read
	tracked map[string]bool         // the names in the synced version of its index
	locked  bool                    // git is about to write the index
}

func (s *inspection) repository(u appfiles.Unit) *repository {
	if r := s.repositories[u]; r != nil {
		return r
	}
	r := &repository{intact: gitrepo.IsHead(readFile(s.Folder, merkle.Join(u.Root, gitrepo.HeadName)))}
	packs, _ := s.Folder.Root.StatDir(merkle.Join(u.Root, gitrepo.PacksName))
	for _, p := range packs {
		if p.Err == nil && strings.HasSuffix(p.Name, gitrepo.PackSuffix) {
			r.packed = max(r.packed, p.Info.MTime)
		}
	}
	s.repositories[u] = r
	return r
}

func (s *inspection) checkout(t workTree) *checkout {
	if s.checkouts[t] == nil {
		c := &checkout{workTree: t, locked: s.Folder.DiskAt(t.Index+".lock").Kind != 0} // first: the lock becomes the index
		c.files, c.tracked = gitrepo.IndexFiles(readFile(s.Folder, t.Index)), s.tracked(t.Index)
		s.checkouts[t] = c
	}
	return s.checkouts[t]
}

func (s *inspection) inGitDir(r *repository, path string, role appfiles.Role) bool {
	if role != appfiles.Data {
		return role == appfiles.Pointer
	}
	if gitrepo.RoleOf(path) == gitrepo.Table { // any change of a ref may replace some
		return s.Folder.DiskAt(path).Kind == 0
	}
	synced := s.tree.Get(path)
	repacked := s.Folder.DiskAt(path).Kind == 0 && r.packed > 0 && (!synced.Live() || synced.MTime <= r.packed)
	r.intact = r.intact && repacked
	return repacked
}

func (s *inspection) inWorkTree(c *checkout, path string) bool {
	name := strings.TrimPrefix(path[len(c.Top):], "/")
	stat, listed := c.files[name]
	info, err := s.Folder.Root.Lstat(path)
	if folder.Absent(err) || err == nil && info.Kind == safefs.Dir {
		return c.files != nil && !listed && c.tracked[name]
	}
	// On Windows, git stores the time of creation in place of the ctime.
	return err == nil && listed && stat.Size == uint32(info.Size) && stat.MTime.Is(info.MTime) &&
		(stat.CTime.Is(info.CTime) || runtime.GOOS == "windows")
}
