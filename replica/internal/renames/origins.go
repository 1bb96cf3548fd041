// Package renames finds out which local changes are the halves of renames, so that they are published together. Pure.
//
// A rename over a file, a swap, or a rename that a new file follows, looks like several changes. One of them removes a
// content from its path, and another has it under a new name. If peers got only the first, a power loss here or another
// user's change could leave that content in no folder.
package renames

import (
	"maps"
	"time"
)

// Origins has the path that each inode has left, until the change of that path is published. The zero value is empty.
type Origins struct {
	left     map[uint64]origin
	emptied  int       // how many of the paths are empty now
	lastLeft time.Time // when the latest inode was found gone
}

type origin struct {
	path     string
	since    time.Time
	replaced bool // the path has another inode now
}

// Emptied notes that an inode has left a path, and that nothing is there now.
func (o *Origins) Emptied(inode uint64, path string, now time.Time) {
	o.note(inode, origin{path, now, false})
}

// Replaced notes that an inode has left a path, and that another one is there now.
func (o *Origins) Replaced(inode uint64, path string, now time.Time) {
	o.note(inode, origin{path, now, true})
}

func (o *Origins) note(inode uint64, from origin) {
	if known := o.left[inode]; known.path == from.path {
		from.since = known.since
	} else {
		o.lastLeft = from.since
	}
	o.Forget(inode)
	if o.left == nil {
		o.left = make(map[uint64]origin)
	}
	if o.left[inode] = from; !from.replaced {
		o.emptied++
	}
}

// Forget drops an inode.
func (o *Origins) Forget(inode uint64) {
	if from, ok := o.left[inode]; ok && !from.replaced {
		o.emptied--
	}
	delete(o.left, inode)
}

// Keep drops the inodes for which pending returns false.
func (o *Origins) Keep(pending func(inode uint64, path string) bool) {
	maps.DeleteFunc(o.left, func(inode uint64, from origin) bool {
		drop := !pending(inode, from.path)
		if drop && !from.replaced {
			o.emptied--
		}
		return drop
	})
}

// Of returns the path that an inode has left.
func (o *Origins) Of(inode uint64) (path string, ok bool) {
	from, ok := o.left[inode]
	return from.path, ok
}

// Has reports whether an inode has left a path.
func (o *Origins) Has(inode uint64) bool {
	_, ok := o.left[inode]
	return ok
}

// LeftAfter reports whether an inode was found gone from its path at or after t.
func (o *Origins) LeftAfter(inode uint64, t time.Time) bool {
	from, ok := o.left[inode]
	return ok && !from.since.Before(t)
}

// AnyLeftAfter is LeftAfter for any inode.
func (o *Origins) AnyLeftAfter(t time.Time) bool { return len(o.left) > 0 && !o.lastLeft.Before(t) }

// Len returns the number of inodes.
func (o *Origins) Len() int { return len(o.left) }

// AnyEmptied reports whether an inode has left a path that is empty now. A new directory may then be a renamed one.
func (o *Origins) AnyEmptied() bool { return o.emptied > 0 }
