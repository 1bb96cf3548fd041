package gitsync

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"resonate/internal/engine/merge/reftable"
	"resonate/merkle"
	"resonate/pkg/appfiles/gitrepo"
)

// isListed reports whether the list of tables beside a table names it, or a conflict copy of that list does.
func (g *Guard) isListed(table string) bool {
	dir, name := merkle.SplitPath(table)
	gitDir, _ := merkle.SplitPath(dir)
	list := merkle.Join(gitDir, gitrepo.TableListName)
	return slices.ContainsFunc(append(g.copiesOf(list), list), func(list string) bool {
		tables, _ := gitrepo.ParseTableList(g.Read(list))
		return slices.Contains(tables, name)
	})
}

// JoinedTables are a repository's refs, together with those that only a conflicting list of tables had.
type JoinedTables struct {
	Renamed []string // the refs that have got a new name

	dir    string // the git directory
	before []byte // its list
	stack  reftable.Stack
}

// JoinTables joins the list of tables at path with a conflict copy. With keepCopy, the refs of the copy keep their
// names. It changes nothing, and runs git, so it is to be called outside the loop.
func (g *Guard) JoinTables(ctx context.Context, path, copyPath string, keepCopy bool) (t JoinedTables, err error) {
	f, _ := gitrepo.Locate(path)
	kept, other, shared := path, copyPath, merkle.Join(f.Dir, gitrepo.TableListName)
	if keepCopy {
		kept, other = other, kept
	}
	j := reftable.Join{
		Objects: filepath.Join(g.o.Folder.Root.Name(), f.Dir, "objects"), OnlyHead: f.WorkTree != "", Suffix: gitrepo.KeptSuffix(copyPath),
		Shallow: g.Read(merkle.Join(f.Dir, "shallow")),
	}
	if j.OnlyHead {
		kept = shared
	}
	t.dir, t.before = f.Dir, g.Read(shared)
	if j.Kept, err = g.readStack(kept); err != nil {
		return t, err
	}
	if j.Other, err = g.readStack(other); err != nil {
		return t, err
	}
	t.stack, t.Renamed, err = j.Run(ctx)
	return t, err
}

func (g *Guard) readStack(list string) (reftable.Stack, error) {
	dir, name := merkle.SplitPath(list)
	return reftable.ReadStack(name, func(name string) []byte { return g.Read(merkle.Join(dir, name)) })
}

// PutTables gives a repository the joined refs. The tables that are no longer listed stay until git's next gc.
func (g *Guard) PutTables(t JoinedTables) error {
	list := merkle.Join(t.dir, gitrepo.TableListName)
	if g.o.Folder.DiskAt(list+".lock").Kind != 0 {
		return fmt.Errorf("%s.lock exists: try again when git has finished", list)
	}
	mode := g.o.Folder.DiskAt(list).Mode
	for name, table := range t.stack.Tables {
		if err := g.addTable(merkle.Join(t.dir, gitrepo.TablesName+"/"+name), table, mode); err != nil {
			return err
		}
	}
	return g.replace(list, t.before, t.stack.List, mode)
}

// addTable writes a table, unless it exists.
func (g *Guard) addTable(path string, table []byte, mode uint32) error {
	if _, err := g.o.Folder.Root.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	temp, err := g.writeTemp(table, mode)
	if err != nil {
		return err
	}
	if err := g.placer.AddNew("git.ref", temp, path); err != nil {
		g.o.Temps.RemoveOrRetry("git.unneeded", temp)
		return err
	}
	g.o.Host.Decided(path)
	return nil
}
