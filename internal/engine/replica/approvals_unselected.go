package replica

import (
	"cmp"
	"time"

	"resonate/internal/engine/state/auditlog"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder/audit"
	"resonate/merkle"
)

// This file handles a file that a user creates at the name of a synced version which is not downloaded, because its
// directory is unselected. Publishing the file would replace a version that the user has never seen.
// catalog/unselected.go and catalog/unitcollision.go have the rules, and approvals_triage.go calls these functions.

// recordAsDownloaded records a user's new file or directory as the download of the unselected version, which it equals.
func (av *approvals) recordAsDownloaded(c *change) {
	av.dropHold(c.path)
	av.recordAsFound(c)
	av.catalog.Record(c.path).SetStandIn(c.attrs.Kind == merkle.Dir)
}

// setAsideRetryDelay is the delay before giveUpName is tried again after a failure.
const setAsideRetryDelay = time.Second

// giveUpName renames a user's file that has the name of an unselected version to a conflict copy, which is then
// published. It does not wait for a writer to close the file: in the mount, the writer may be waiting for this in
// fsync.
func (av *approvals) giveUpName(c *change) {
	copyPath, err := av.applier.setAside(c.path, nil)
	if err != nil {
		cause := "other machines have another file of this name, and this one cannot become a conflict copy: "
		av.problem(c.path, cause+err.Error(), "close or rename it")
		av.scanner.rest(c.path, &hashState{}, setAsideRetryDelay)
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

// reportClash reports that path cannot be published, because it collides with an unselected repository or database.
func (av *approvals) reportClash(path string) {
	av.dropHold(path)
	av.problems.Report(clashOwner, cmp.Or(av.catalog.Clash(path), path), catalog.ClashCause, catalog.ClashRemedy)
}
