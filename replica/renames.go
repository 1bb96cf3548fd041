package replica

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"resonate/folder"
	"resonate/locking"
)

// A user can rename a file whose content is only on other nodes. A peer then finds the content by its hash, in its
// folder or in its history. A peer of an earlier release cannot do that and asks this node, which must then fetch the
// content by its old name. So this node remembers such renames until a peer that keeps all contents has the same tree.
//
// The content may be gone, because the peer's own user has edited or deleted the file meanwhile. The peer then deletes
// the new name, and this node repeats the rename with the edited file.

// renaming is the loop's state of these renames.
type renaming struct {
	renames [][2]string // from and to, oldest first
	searching
}

// renamesFile has a line for each: both names, quoted as in Go, with a space between.
const renamesFile = "renamed"

func (r *Replica) renamesName() string { return filepath.Join(r.folder.State, renamesFile) }

// loadRenames reads the renames of an earlier run.
func (r *Replica) loadRenames() error {
	text, err := os.ReadFile(r.renamesName())
	if err != nil {
		return folder.IgnoreMissing(err)
	}
	for line := range strings.Lines(string(text)) {
		from, err := strconv.QuotedPrefix(line)
		if err != nil {
			continue
		}
		to := strings.TrimSpace(line[len(from):])
		from, _ = strconv.Unquote(from)
		if to, err := strconv.Unquote(to); err == nil { // else it was being written
			r.renames = append(r.renames, [2]string{from, to})
		}
	}
	return nil
}

// noteRename remembers a rename that is about to happen, if some content at or below from is only on other nodes.
func (r *Replica) noteRename(from, to string) error {
	if !r.o.Lazy || !r.isElsewhere(from) && !r.elsewhereBelow(from) {
		return nil
	}
	f, err := os.OpenFile(r.renamesName(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := fmt.Fprintf(f, "%q %q\n", from, to); err != nil {
		return err
	}
	r.renames = append(r.renames, [2]string{from, to})
	return nil
}

// formerNames returns the names that peers may know a file by, the last one first.
func (r *Replica) formerNames(path string) (names []string) {
	names = []string{path}
	for i := len(r.renames) - 1; i >= 0; i-- {
		if from, to := r.renames[i][0], r.renames[i][1]; folder.Below(to)(path) {
			path = from + path[len(to):]
			names = append(names, path)
		}
	}
	return names
}

// forgetRenames forgets the renames once a peer that keeps all contents has the same tree.
func (r *Replica) forgetRenames() {
	if len(r.renames) == 0 {
		return
	}
	for _, p := range r.cache.Keepers() {
		if p.Root == r.tree.Root().State && os.Remove(r.renamesName()) == nil {
			r.renames = nil
			return
		}
	}
}

// repeatRename is called when a peer has given up a file. If this node has renamed the file, and a peer's edit has
// brought the old name back, it renames the edited file.
func (r *Replica) repeatRename(to string) {
	for _, from := range r.formerNames(to)[1:] {
		if e := r.tree.Get(from); r.isElsewhere(from) && e.Version.Author != r.self {
			r.loop.Go(func() {
				ctx, cancel := context.WithTimeout(r.ctx, repeatTime)
				defer cancel()
				if err := r.renameLocked(ctx, from, to); err != nil && r.ctx.Err() == nil {
					r.log.Warn("a file keeps its old name, because a peer has edited it during its rename",
						"path", from, "to", to, "cause", err)
				}
			})
			return
		}
	}
}

// renameLocked renames a file under the locks of both names.
func (r *Replica) renameLocked(ctx context.Context, from, to string) error {
	scopes := []locking.Scope{{Kind: locking.OnePath, Path: min(from, to)}, {Kind: locking.OnePath, Path: max(from, to)}}
	h, err := r.Hold(ctx, scopes, false)
	if err != nil {
		return err
	}
	defer r.loop.Post(func() { r.mountLocks.Drop(h) }) // the rename is published when it returns
	return r.RenameOver(ctx, from, to)
}

// repeatTime is how long a repeated rename waits for its locks.
const repeatTime = 10 * time.Second
