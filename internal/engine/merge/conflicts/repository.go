package conflicts

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles/gitrepo"
)

// gitFile returns what a path, or the original of a conflict copy, is to git. ok is false outside a repository.
func (r *Resolver) gitFile(path string) (f gitrepo.File, ok bool) {
	if f, ok = reconcile.GitFile(path); ok && r.o.Catalog.Tree.Get(merkle.Join(f.Dir, gitrepo.HeadName)).Live() {
		return f, true
	}
	return gitrepo.File{}, false
}

// joinRepositories replaces the conflicts in each covered git directory by one.
func (r *Resolver) joinRepositories(files []control.Conflict, covers func(string) bool) (list []control.Conflict) {
	inDir := make(map[string][]control.Conflict)
	for _, c := range files {
		if f, ok := r.gitFile(c.Path); ok && covers(f.Dir) {
			inDir[f.Dir] = append(inDir[f.Dir], c)
		} else {
			list = append(list, c)
		}
	}
	for dir, files := range inDir {
		list = append(list, r.describeRepository(dir, files))
	}
	return list
}

// describeRepository describes the conflicts of files in the git directory dir as one, with advice.
func (r *Resolver) describeRepository(dir string, files []control.Conflict) control.Conflict {
	out := r.describe(dir, nil)
	out.Repository = &control.RepositoryConflict{Files: files}
	d := gitrepo.Divergence{
		Dir:  filepath.Join(r.o.Folder.Root.Name(), dir),
		Read: func(name string) []byte { return r.o.Git.Read(merkle.Join(dir, name)) },
	}
	if r.o.Lazy {
		d.Dir = "./" + dir
		out.Repository.Advice = []control.AdviceStep{{Text: "Change to the top directory of the mount."}}
	}
	for _, c := range files {
		f, _ := r.gitFile(c.Path)
		for _, v := range c.Copies {
			d.Copies = append(d.Copies, gitrepo.Copy{Of: f, Name: strings.TrimPrefix(v.Path, dir+"/")})
		}
		out.Copies = append(out.Copies, c.Copies...)
	}
	for _, step := range d.Advice() {
		out.Repository.Advice = append(out.Repository.Advice, control.AdviceStep(step))
	}
	return out
}

// joinTables gives a repository in the reftable format the refs that resolving c would discard, and adds those with a
// new name to done. It runs outside the loop.
func (r *Resolver) joinTables(ctx context.Context, c control.Conflict, keep control.Keep, done *control.Resolved) error {
	for _, file := range c.Files() {
		f, _ := gitrepo.Locate(file.Path)
		if f.Role != gitrepo.TableList {
			continue
		}
		for _, v := range file.Copies {
			joined, err := r.o.Git.JoinTables(ctx, file.Path, v.Path, keep == control.KeepTheirs)
			if err == nil {
				err = r.o.Loop.Try(ctx, func() error { return r.o.Git.PutTables(joined) })
			}
			if err != nil {
				return fmt.Errorf("resolve %s: %w", v.Path, err)
			}
			for _, ref := range joined.Renamed {
				done.Copies = append(done.Copies, control.ResolvedCopy{Path: v.Path, Now: merkle.Join(f.Dir, ref)})
			}
		}
	}
	return nil
}

// refFor returns the path of a ref that can keep the commits which the conflict copy file names, or "" if it has none.
func (r *Resolver) refFor(file string) string {
	f, ok := r.gitFile(file)
	if !ok {
		return ""
	}
	if ref := gitrepo.RefFor(f, r.o.Git.Read(file)); ref != "" {
		return merkle.Join(f.Dir, ref)
	}
	return ""
}

// deletedInRepository reports whether a conflict copy in a git directory was deleted, as by "git branch -d". The tree
// may still have it. A copy that is not downloaded does not count.
func (r *Resolver) deletedInRepository(path string) bool {
	if _, ok := r.gitFile(path); !ok {
		return false
	}
	_, err := r.o.Folder.Root.Lstat(path)
	return folder.Absent(err) && (r.o.Catalog.CurrentDisk(path).Kind != 0 || !r.o.Catalog.Tree.Get(path).Live())
}
