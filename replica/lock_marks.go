package replica

import (
	"resonate/beneath"
	"resonate/locking"
)

// MarkLocked makes exactly the files in scopes, which other nodes hold, read-only. The loop must not call it.
func (r *Replica) MarkLocked(scopes []locking.Scope) {
	r.loop.Post(func() { r.marks.SetLocked(scopes) })
}

// A marksHost is a replica as package marks needs it.
type marksHost struct{ r *Replica }

func (h marksHost) Scanned() bool { return h.r.scanned }
func (h marksHost) MayMark(path string) bool {
	return !h.r.at(path).is(unpublished) && !h.r.isShelved(path)
}
func (h marksHost) ModeChanged(path string, before beneath.Info) { h.r.noteOwnCtime(path, before) }
