package replica

import (
	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/folder/index"
)

// If the folder's file system has changed its size, a file may be missing only because one disk of a pool is not
// mounted: see package capacity. Deletions that a scan finds then need approval, like those whose parent directory has
// an unchanged ctime (package ctimecheck).

// indirectTrigger decides whether a missing path counts as reported by an event or as found by a scan, if it had no
// event of its own, but was found through an event of its directory or a peer's version. While a disk may be unmounted,
// nothing proves that a user has deleted the path, so the result is ByScan.
func (sc *scanner) indirectTrigger(path string, trigger changecheck.Trigger) changecheck.Trigger {
	if trigger == changecheck.ByEvent && (sc.capacity.Resized() || sc.ctimeCheck.Lacks(path, index.Disk{})) {
		return changecheck.ByScan
	}
	return trigger
}

// acceptCapacity accepts the file system's present size as normal, unless a change is still held because of that size.
// It is called after a walk of the whole folder.
func (sc *scanner) acceptCapacity() {
	if sc.paths.any(onHold, func(path string) bool { return sc.at(path).held.Reason == index.HeldResized }) {
		return
	}
	if err := sc.capacity.Accept(); err != nil {
		sc.log.Debug("the next scan tries again", "cause", err) // the index reports a state that cannot be written
	}
}
