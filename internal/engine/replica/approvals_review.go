package replica

import (
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/safety/firstscan"
	"resonate/internal/engine/safety/hold"
	"resonate/internal/folder/index"
)

// A reviewHost is approvals as package firstscan needs it.
type reviewHost struct{ av *approvals }

func (h reviewHost) Reading(path string) bool {
	s := h.av.at(path).hashing
	return s != nil && !s.resting() && (s.trigger == changecheck.ByScan || h.av.scanner.predatesStart(s.info.CTime))
}

func (h reviewHost) Candidates() (files []firstscan.File) {
	av := h.av
	if len(av.members) == 0 { // nobody has anything newer
		return nil
	}
	for path, c := range av.paths.changes() {
		if !c.early || c.burstChecked {
			continue
		}
		if av.backlog.isRenamedFile(c) { // so it has not come from a backup
			continue
		}
		if f, ok := firstscan.Candidate(av.catalog, path, c.attrs, c.disk, av.unclean); ok {
			files = append(files, f)
		}
	}
	return files
}

func (h reviewHost) Reviewed(back []firstscan.File) {
	av := h.av
	goneBack := hold.New(index.HeldGoneBack, time.Now())
	for _, f := range back {
		if c := av.at(f.Path).change; c != nil && !c.burstChecked && c.attrs != nil && c.attrs.Content == f.Content {
			av.holdChange(c, goneBack)
		}
	}
	av.holdUnits()
	if len(back) > 0 {
		av.reportHeld(goneBack, len(back))
	}
	av.retryAll()
}
