package runner

import (
	"runtime"
	"syscall"
)

// preferHugePages asks for transparent huge pages in the next size bytes of the heap. Many systems give them only on
// request. It touches no memory: the advice stays with the addresses, which the heap reuses after the collection.
func preferHugePages(size int) {
	_ = syscall.Madvise(make([]byte, size), syscall.MADV_HUGEPAGE) // small pages work too
	runtime.GC()
}
