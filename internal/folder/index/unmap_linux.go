//go:build !portable

package index

import (
	"syscall"

	"go.etcd.io/bbolt"
)

// Unmap releases the file's mapped pages from this process's memory. They stay in the page cache, and are mapped again
// when needed.
func (x *Index) Unmap() {
	_ = x.read(func(tx *bbolt.Tx) error {
		unmap(tx)
		return nil
	})
}

// unmap ignores errors: this is only advice. The map does not move until the transaction ends.
func unmap(tx *bbolt.Tx) {
	_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, tx.DB().Info().Data, uintptr(tx.Size()), syscall.MADV_DONTNEED)
}
