package replica

import (
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/safety/firstscan"
	"resonate/internal/engine/safety/hold"
	"resonate/internal/folder/index"
)

// This file connects package firstscan, which reviews the changes from before the daemon's start as a whole. If several
// files have gone back to earlier versions, they may come from a backup, and are held. approvals.go explains holds.

// A reviewHost implements firstscan.Host, for the review of the changes that were made while the daemon was stopped.
type reviewHost struct{ av *approvals }

// Reading reports whether path is being read for a change that the review has to wait for.
func (h reviewHost) Reading(path string) bool {
	s := h.av.at(path).hashing
	return s != nil && !s.resting() && (s.trigger == changecheck.ByScan || h.av.scanner.predatesStart(s.info.CTime))
}

// Candidates returns the changed files that may have gone back to an earlier version.
func (h reviewHost) Candidates() (files []firstscan.File) {
	av := h.av
	if len(av.members) == 0 { // without other members, no newer version can be overwritten
		return nil
	}
	for path, c := range av.paths.changes() {
		if !c.early || c.burstChecked {
			continue
		}
		if av.backlog.isRenamedFile(c) { // a renamed file has not come from a backup
			continue
		}
		if f, ok := firstscan.Candidate(av.catalog, path, c.attrs, c.disk, av.unclean); ok {
			files = append(files, f)
		}
	}
	return files
}

// Reviewed keeps the files that have gone back to earlier versions from being published, unless they have changed
// again. It then retries the incoming versions that waited for the review.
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
