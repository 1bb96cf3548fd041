package index

import (
	"syscall"

	"go.etcd.io/bbolt"
)

// Unmap takes the pages of the file that were read out of this process's memory. They stay in the system's cache, and
// are mapped again when they are needed.
func (x *Index) Unmap() {
	_ = x.guard(func() error { // it is only advice
		return x.db.View(func(tx *bbolt.Tx) error { // the map stays in its place during a transaction
			_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, x.db.Info().Data, uintptr(tx.Size()), syscall.MADV_DONTNEED)
			return nil
		})
	})
}
