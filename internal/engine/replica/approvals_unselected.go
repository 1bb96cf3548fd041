package replica

import (
	"cmp"
	"time"

	"resonate/internal/engine/state/auditlog"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder/audit"
	"resonate/merkle"
)

// This file carries out the rules of catalog/unselected.go and catalog/unitcollision.go.

// recordAsDownloaded takes what a user has made for the equal version that was left out.
func (av *approvals) recordAsDownloaded(c *change) {
	av.dropHold(c.path)
	av.recordAsFound(c)
	av.catalog.Record(c.path).SetStandIn(c.attrs.Kind == merkle.Dir)
}

// asideRest is how long a file that cannot be set aside is left alone.
const asideRest = time.Second

// giveUpName renames what a user has put at the name of a version that is left out. It is sent as a conflict copy.
// It does not wait for a writer to close the file: in the mount, that may be waiting in fsync.
func (av *approvals) giveUpName(c *change) {
	copyPath, err := av.applier.setAside(c.path, nil)
	if err != nil {
		cause := "other machines have another file of this name, and this one cannot become a conflict copy: "
		av.problem(c.path, cause+err.Error(), "close or rename it")
		av.scanner.rest(c.path, &hashState{}, asideRest)
		return
	}
	av.problem(c.path, "", "")
	av.log.Info("conflict with a file that is not downloaded: both versions are kept", "path", c.path, "copy", copyPath)
	rec := auditlog.RecordOf(audit.Conflict, c.path, av.tree.Get(c.path))
	rec.Other = copyPath
	av.audit.Add(rec)
	if c.burstChecked {
		av.paths.mark(copyPath, approved)
	}
}

// reportClash reports the repository or database that keeps a path from being sent.
func (av *approvals) reportClash(path string) {
	av.dropHold(path)
	av.problems.Report(clashOwner, cmp.Or(av.catalog.Clash(path), path), catalog.ClashCause, catalog.ClashRemedy)
}
