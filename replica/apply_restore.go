package replica

import (
	"syscall"

	"resonate/beneath"
	"resonate/internal/sys/errkind"
)

// putBack moves temp to p, and the old file at p to the history. If that fails, it removes temp.
func (r *Replica) putBack(temp, p string) error {
	if err := r.probe().CheckForUser(p); err != nil {
		r.temps.RemoveOrRetry("restore.remove", temp)
		return err
	}
	copied, err := r.swapInOrCopy("restore.remove", temp, p)
	if copied || err != nil {
		r.temps.RemoveOrRetry("restore.remove", temp)
	}
	return err
}

// swapInOrCopy is swapIn, but if p is on another file system, it swaps in a copy and leaves temp where it is.
func (r *Replica) swapInOrCopy(remove beneath.Label, temp, p string) (copied bool, err error) {
	if err = r.placer.InWritable(p, func() error { return r.swapIn(temp, p) }); !errkind.Is(err, syscall.EXDEV) {
		return false, err
	}
	r.paths.mark(dirOf(p), noRenames)
	beside := r.tempAt(p)
	if _, err = r.folder.CopyFile(temp, beside); err == nil {
		err = r.swapIn(beside, p)
	}
	if err != nil {
		r.temps.RemoveOrRetry(remove, beside)
	}
	return true, err
}

func (r *Replica) swapIn(temp, p string) error {
	return r.placer.Direct.SwapIn(temp, p, func(path string) { r.inheritGroup(path, nil) })
}
