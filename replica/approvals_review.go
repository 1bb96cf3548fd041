package replica

import (
	"time"

	"resonate/index"
	"resonate/replica/internal/core/safety/firstscan"
	"resonate/replica/internal/core/safety/hold"
)

// A reviewHost is a replica as package firstscan needs it.
type reviewHost struct{ r *Replica }

func (h reviewHost) Reading(path string) bool {
	s := h.r.at(path).hashing
	return s != nil && !s.resting() && (!s.event || h.r.predatesStart(s.info.CTime))
}

func (h reviewHost) Candidates() (files []firstscan.File) {
	r := h.r
	if len(r.members) == 0 { // nobody has anything newer
		return nil
	}
	for path, c := range r.paths.changes() {
		if !c.early || c.judged {
			continue
		}
		if r.isRenamedFile(c) { // so it has not come from a backup
			continue
		}
		if f, ok := firstscan.Candidate(r.catalog, path, c.attrs, c.disk, r.unclean); ok {
			files = append(files, f)
		}
	}
	return files
}

func (h reviewHost) Reviewed(back []firstscan.File) {
	r := h.r
	goneBack := hold.New(index.HeldGoneBack, time.Now())
	for _, f := range back {
		if c := r.at(f.Path).change; c != nil && !c.judged && c.attrs != nil && c.attrs.Content == f.Content {
			r.holdChange(c, goneBack)
		}
	}
	r.holdUnits()
	if len(back) > 0 {
		r.reportHeld(goneBack, len(back))
	}
	r.retryAll()
}
