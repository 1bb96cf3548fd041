// Package casefoldfs mounts a file system for tests that behaves like those of other systems. It treats names that
// differ in case or Unicode normalization as the same, keeps each as it was first spelled, and can refuse given names.
// Its files are stored in a plain backing directory, so they outlast the mount. Each operation resolves its path again
// from that directory's listings: it is made to be correct, not fast.
//
// The server is a separate process, the test binary executed again: a program that both uses and serves a file system
// can deadlock.
package casefoldfs

// Options say how names are taken.
type Options struct {
	Refuse   string // names with any of these characters cannot be made (EINVAL)
	Numbered bool   // a file has another inode number under each spelling of its name
}
