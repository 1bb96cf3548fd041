// Package kernel implements Linux's file system calls on in-memory disks.
//
// The simulator passes each system call to [Process.Syscall] or [Kernel.Syscall]. So the product and its libraries run
// unchanged, and a run touches no real disk.
//
// The kernel handles all paths below /sim, the descriptors and memory maps that it has created, inotify, uname, and
// /proc and /sys, in which few files exist. It panics if a call on one of these is not implemented.
//
// A disk behaves like ext4 mounted with relatime. It can also lose power, fill up, fail, have coarse timestamps and
// ignore case. A process can be killed between any two calls. All randomness comes from one seed, and all times come
// from [time.Now].
//
// No call blocks. A read of inotify returns EAGAIN, and [Kernel.Readable] signals when to read again. An open that
// would wait for a lease breaks it immediately. Clones, fanotify, O_TMPFILE, hole punching and I/O priorities are
// rejected, as on older kernels and other file systems.
//
// The package is built for Linux on amd64 and arm64.
package kernel
