// Package kernel answers the system calls that Linux has for files, from disks in memory.
//
// The simulator hands each system call to [Process.Syscall] or [Kernel.Syscall]. So the product and its libraries run
// unchanged, and a run touches no real disk.
//
// The kernel answers for all below /sim, for the descriptors and memory maps that it has given out, for inotify, for
// uname, and for /proc and /sys, in which few files exist. It panics at a call on one of these that it does not know.
//
// A disk behaves as ext4 does when it is mounted with noatime. It can also lose power, fill up, fail, have a coarse
// clock and fold names. A process can be killed between any two calls. All chance comes from one seed, and all times
// come from [time.Now].
//
// No call waits. A read of inotify gives EAGAIN, and [Kernel.Readable] tells when to read again. An open that would
// wait for a lease breaks it at once. Clones, fanotify, O_TMPFILE, punched holes and priorities at the disk are
// refused, as older kernels and other file systems refuse them.
//
// The package is built for Linux on amd64 and arm64.
package kernel
