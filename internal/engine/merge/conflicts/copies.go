package conflicts

import (
	"context"
	"iter"

	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file finds the conflict copies in the tree, and keeps a list of them.

// A copyList has the paths of all conflict copies. It belongs to the loop.
type copyList struct {
	byFile   map[string]map[string]bool // by the path that they are copies of; nil until they are first needed
	complete bool                       // the tree has been searched
}

// cutNames is the key in byFile of the copies whose names do not show that of their file in full.
const cutNames = ""

func (l *copyList) all() iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, paths := range l.byFile {
			for path := range paths {
				if !yield(path) {
					return
				}
			}
		}
	}
}

// Note is called on the loop with each entry that enters the tree. It is no method, because a Replica exports those.
func Note(r *Resolver, path string, e *merkle.Entry) {
	byFile := r.copies.byFile
	if byFile == nil {
		return
	}
	c, ok := reconcile.ParseCopy(path)
	if !ok {
		return
	}
	key := c.Path
	if c.Cut {
		key = cutNames
	}
	if !e.Live() || e.IsDir() {
		if delete(byFile[key], path); len(byFile[key]) == 0 {
			delete(byFile, key)
		}
		return
	}
	if byFile[key] == nil {
		byFile[key] = make(map[string]bool)
	}
	byFile[key][path] = true
}

// withCopies calls do on the loop, when the list of copies is complete. The first call searches the tree. From then
// on, Note keeps the list current.
func (r *Resolver) withCopies(ctx context.Context, do func()) error {
	complete := false
	err := r.o.Loop.Do(ctx, func() {
		if complete = r.copies.complete; complete {
			do()
		} else if r.copies.byFile == nil {
			r.copies.byFile = make(map[string]map[string]bool)
		}
	})
	if err != nil || complete {
		return err
	}
	if err := r.search(ctx, "", func(path string, e *merkle.Entry) { Note(r, path, e) }); err != nil {
		return err
	}
	return r.o.Loop.Do(ctx, func() {
		r.copies.complete = true
		do()
	})
}

// listStep is how many paths are looked at in one turn of the loop.
const listStep = 4096

// search calls each on the loop, for the entries below dir.
func (r *Resolver) search(ctx context.Context, dir string, each func(string, *merkle.Entry)) (err error) {
	part := merkle.Listing{Path: dir}
	for more := true; more && err == nil; {
		more, err = r.o.Catalog.ListPage(ctx, &part, listStep, each)
	}
	return err
}

// copiesOf returns the listed copies of a file.
func (r *Resolver) copiesOf(file string) (copies []string) {
	for _, key := range [...]string{file, cutNames} {
		for path := range r.copies.byFile[key] {
			if c, _ := reconcile.ParseCopy(path); (c.Path == file || c.Of(file)) && r.copyOf(c) == file {
				copies = append(copies, path)
			}
		}
	}
	return copies
}

// copyOf returns the path that a conflict copy belongs to. If the name was cut, it looks for a live neighbour that
// fits.
func (r *Resolver) copyOf(c reconcile.CopyName) string {
	if !c.Cut || r.o.Catalog.Tree.Get(c.Path).Live() {
		return c.Path
	}
	dir, _ := merkle.SplitPath(c.Path)
	for name, e := range r.o.Catalog.Tree.Children(dir) {
		if path := merkle.Join(dir, name); e.Live() && c.Of(path) {
			return path
		}
	}
	return c.Path
}

// Paths yields each conflict copy, its file, and the names of each split. It is called on the loop, after
// CountConflicts. It is no method, because a Replica exports those.
func Paths(r *Resolver) iter.Seq[string] {
	return func(yield func(string) bool) {
		for path := range r.copies.all() {
			if c, _ := reconcile.ParseCopy(path); !yield(path) || !yield(r.copyOf(c)) {
				return
			}
		}
		for _, s := range r.o.Host.Splits("") {
			if !yield(s.Old) || s.New != "" && !yield(s.New) {
				return
			}
		}
	}
}
