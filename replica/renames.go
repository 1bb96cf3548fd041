package replica

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"resonate/folder"
	"resonate/merkle"
)

// A user can rename a file whose content is only on other nodes. A peer that has the content under the old name takes
// it from there. A peer of an earlier release cannot do that and asks this node, which must then fetch the content by
// its old name. So this node remembers such renames until a peer that keeps all contents has the same tree.

// renaming is the loop's state of these renames.
type renaming struct {
	renames  [][2]string            // from and to, oldest first
	doomed   map[merkle.Hash]string // by content, files that were about to be deleted
	doomedAt time.Time              // when doomed was built
	noDoomed bool                   // for tests: ignore doomed and the history, as earlier releases did
	search   folder.HistorySearch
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
	for _, p := range r.keepers() {
		if p.root == r.tree.Root().State && os.Remove(r.renamesName()) == nil {
			r.renames = nil
			return
		}
	}
}

// doomedRest is how long renaming.doomed is reused: very many files may need it at once.
const doomedRest = time.Second

// doomedTwin returns a local file that has the content of e and is about to be deleted. That happens when a node
// without the content has renamed the file.
func (r *Replica) doomedTwin(e *merkle.Entry) string {
	if r.noDoomed {
		return ""
	}
	if now := time.Now(); now.Sub(r.doomedAt) > doomedRest {
		r.doomed, r.doomedAt = make(map[merkle.Hash]string), now
		for path, queue := range r.paths.queues() {
			if mine := r.tree.Get(path); !queue[0].theirs.Live() && mine.Live() && mine.Kind == merkle.File {
				r.doomed[mine.Content] = path
			}
		}
	}
	path := r.doomed[e.Content]
	if mine := r.tree.Get(path); path == "" || !mine.Live() || mine.Content != e.Content || r.diskAt(path).Kind != merkle.File {
		return ""
	}
	return path
}

// searchHistory looks for the content of a version that a node with -lazy has announced and cannot send. It has renamed
// the file, and the deletion of the old name may have come first.
func (r *Replica) searchHistory(in *incoming) {
	due := in.tries > 1 && in.tries&(in.tries-1) == 0 // ever more seldom
	if !due || r.noDoomed || !slices.ContainsFunc(in.from, func(p *peer) bool { return r.lazy[p.id] }) {
		return
	}
	e := in.theirs
	r.workers.Go(func() {
		file, blocks := r.search.Find(r.ctx, r.folder, e.Size, e.Content)
		r.post(func() {
			if file != "" && in.theirs == e {
				in.kept, in.blocks, in.after = file, blocks, time.Time{}
				r.resume(in.path)
			}
		})
	})
}
