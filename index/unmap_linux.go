//go:build !portable

package index

import (
	"syscall"

	"go.etcd.io/bbolt"
)

// Unmap releases the file's mapped pages from this process's memory. They stay in the page cache, and are mapped again
// when needed.
func (x *Index) Unmap() {
	_ = x.guard(func() error { // errors are ignored: this is only advice
		return x.db.View(func(tx *bbolt.Tx) error { // the map does not move during a transaction
			_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, x.db.Info().Data, uintptr(tx.Size()), syscall.MADV_DONTNEED)
			return nil
		})
	})
}
