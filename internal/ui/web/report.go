package web

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/ui/health"
)

// A sighting is the latest news of the daemon at a socket: its status, why it gave none, or that it has ended.
type sighting struct {
	socket  string
	status  *control.Status
	failure string
	data    []byte // the event for the page, if there is a new one
}

// A board collects what one page knows of the user's folders.
type board struct {
	listed  []Folder
	daemons map[string]sighting // by socket
}

// note records a sighting.
func (b *board) note(s sighting) {
	if s.status == nil && s.failure == "" {
		delete(b.daemons, s.socket)
	} else {
		b.daemons[s.socket] = s
	}
}

// allAnswer reports whether each listed folder has a status, and nothing is known against it.
func (b *board) allAnswer() bool {
	return !slices.ContainsFunc(b.listed, func(f Folder) bool { return b.daemons[f.Socket].status == nil || f.Failure != "" })
}

func (b *board) report(now time.Time) health.Report { return health.Assess(b.facts(), now) }

// facts describes the listed folders, and those whose daemons have answered before they were listed.
func (b *board) facts() (all []health.Facts) {
	for _, f := range b.listed {
		seen := b.daemons[f.Socket]
		all = append(all, health.Facts{
			Path: f.Path, Status: seen.status, Asking: f.Start == "", Missing: f.Missing, MovedTo: f.MovedTo, Witness: f.Witness,
			Failure: cmp.Or(f.Failure, seen.failure), Start: cmp.Or(f.Start, f.Restart), Forget: f.Forget,
		})
	}
	for _, socket := range slices.Sorted(maps.Keys(b.daemons)) {
		st := b.daemons[socket].status
		if st != nil && !slices.ContainsFunc(b.listed, func(f Folder) bool { return f.Socket == socket || f.Path == st.Folder.Path }) {
			all = append(all, health.Facts{Path: st.Folder.Path, Status: st})
		}
	}
	return all
}
