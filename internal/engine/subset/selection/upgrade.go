package selection

import (
	"time"

	"resonate/internal/folder"
)

// Earlier releases ignored an unselected directory that stayed on the disk. A user may have relied on that, so package
// triage holds the changes that the first scan finds there.

// commitPoll is how often an idle loop checks whether the index is written.
const commitPoll = 20 * time.Millisecond

// finishUpgrade lets later changes be sent, once the index has those holds.
func (r *round) finishUpgrade() error {
	dirs := r.rules.LeftUnsent()
	if len(dirs) == 0 {
		return nil
	}
	saved := func() bool { return !r.Host.Reading(dirs) && r.Catalog.IsSaved(folder.Below(dirs...)) }
	if err := r.Loop.AwaitEvery(r.ctx, commitPoll, saved); err != nil {
		return err
	}
	return r.do(r.rules.ForgetUnsent)
}
