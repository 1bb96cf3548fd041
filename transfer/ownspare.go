package transfer

import "resonate/folder"

// planPatch returns a patch that builds the job's version from the spare in the history, or nil. have marks the blocks
// that the job has already: most of them, if they were cloned.
func (r *Receiver) planPatch(j *Job, have []bool) *folder.Patch {
	own := &j.long.own
	if !own.Patches || own.Old == nil || j.missing(nil, have) < j.Entry.Size/2 || own.Base.Root() != own.Old.Content {
		return nil
	}
	return r.o.Folder.PlanPatch(r.ctx, j.Path, own.Old.Disk, own.Base, j.Blocks)
}
