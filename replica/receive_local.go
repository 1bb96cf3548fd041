package replica

import (
	"slices"
	"time"

	"resonate/merkle"
	"resonate/replica/internal/contents"
	"resonate/replica/internal/hardlinks"
	"resonate/replica/internal/shelf"
	"resonate/transfer"
)

// ownContent is the loop's state of the contents on this disk that may spare a fetch.
type ownContent struct {
	parts    *transfer.Parts
	contents *contents.Index

	underway map[merkle.Hash]string // by content: the path of a long file that is being fetched, or waits

	oldLists transfer.OldLists
}

// sameContent returns a path that holds the content of e on disk; "" if none is known.
func (r *Replica) sameContent(e *merkle.Entry) string {
	if r.shelf.Has(e.Content) {
		return shelf.Path(e.Content)
	}
	return r.contents.Find(e)
}

// maxArrival is how long a deletion waits for the same content to have come under another name.
const maxArrival = 30 * time.Second

// awaitedCopy returns the path that a deletion waits for, or "". That path is about to get the content of the deleted
// file, and can take it from there without a fetch.
func (r *Replica) awaitedCopy(in *incoming, mine *merkle.Entry) string {
	if in.theirs.Live() || !mine.Live() || mine.Kind != merkle.File || time.Since(in.came) > maxArrival || r.isAwaitedAbove(in.path) {
		return ""
	}
	if mine.Size == 0 {
		return awaitedEmptyCopy(r, in, mine)
	}
	if path, ok := r.arrivesElsewhere(in.path, mine.Content); ok {
		return path
	}
	return r.bundledElsewhere(mine.Content)
}

// isAwaitedAbove reports whether a version that replaces a directory above path is ready, and waits for the directory
// to be empty. The deletion of path must not wait then. The two would wait for each other if the content of path goes
// there, or to the place of another such directory.
func (r *Replica) isAwaitedAbove(path string) bool {
	for dir, _ := merkle.SplitPath(path); dir != ""; dir, _ = merkle.SplitPath(dir) {
		queue := r.at(dir).incoming
		if len(queue) > 0 && queue[0].theirs.Live() && !queue[0].theirs.IsDir() && (queue[0].theirs.Kind != merkle.File || queue[0].temp != "") {
			return true
		}
	}
	return false
}

// arrivesElsewhere returns another path under which a content is on its way in.
func (a *applying) arrivesElsewhere(path string, content merkle.Hash) (string, bool) {
	paths := a.arriving[content]
	i := slices.IndexFunc(paths, func(p string) bool { return p != path })
	if i < 0 {
		return "", false
	}
	return paths[i], true
}

// sameUnderway returns another path whose running fetch brings the content of in. in waits for it up to maxArrival.
func (r *Replica) sameUnderway(in *incoming) (string, bool) {
	path, ok := r.underway[in.theirs.Content]
	return path, ok && path != in.path && time.Since(in.came) < maxArrival
}

// forgetUnderway forgets the fetch for in: the content has arrived, or will not come.
func (o *ownContent) forgetUnderway(in *incoming) {
	if c := in.theirs.Content; o.underway[c] == in.path {
		delete(o.underway, c)
	}
}

// handOver passes the fetched file that in no longer needs to a version that differs only in its path. That happens
// when a file is renamed while it is being sent.
func (r *Replica) handOver(in *incoming) bool {
	if in.theirs.Kind != merkle.File || in.theirs.Size == 0 || !in.theirs.Link.IsZero() {
		return false
	}
	for _, path := range r.arriving[in.theirs.Content] {
		queue := r.at(path).incoming
		heir := queue[len(queue)-1]
		if heir == in || heir.fetching || heir.temp != "" || !hardlinks.SameFile(heir.theirs, in.theirs) {
			continue
		}
		heir.temp, heir.disk, heir.fetched, in.temp = in.temp, in.disk, in.fetched, ""
		r.resume(path)
		return true
	}
	return false
}

// rememberList remembers the block list of the synced file at path, which is about to be replaced.
func (r *Replica) rememberList(path string) {
	e := r.tree.Get(path)
	if !e.Live() || e.Kind != merkle.File || e.Size < transfer.MinOldList*merkle.MinBlock {
		return
	}
	if list, err := r.catalog.BlockList(path); err == nil && list.Size() == e.Size {
		r.oldLists.Add(path, e.Content, list, time.Now())
	}
}
