//go:build linux && (amd64 || arm64)

package kernel

import (
	"cmp"
	"strconv"

	"golang.org/x/sys/unix"
)

// machine returns the disk of the machine that makes the current call.
func (k *Kernel) machine() *Disk {
	if k.caller == nil {
		return k.top
	}
	return k.caller.disk
}

// procFiles are the files of /proc that differ between machines.
var procFiles = map[string]func(*Disk) string{
	"/proc/sys/kernel/random/boot_id":         func(d *Disk) string { return d.boot },
	"/proc/sys/fs/inotify/max_user_watches":   func(d *Disk) string { return strconv.Itoa(d.options.MaxWatches) },
	"/proc/sys/fs/inotify/max_queued_events":  func(d *Disk) string { return strconv.Itoa(d.options.MaxEvents) },
	"/proc/sys/fs/inotify/max_user_instances": func(*Disk) string { return "8192" }, // package watcher counts those of all machines together
}

// openText opens an unnamed file that contains one line.
func (k *Kernel) openText(line string) int {
	n := k.top.newInode(unix.S_IFREG | 0o444)
	n.pages, n.size = []page{{data: []byte(line + "\n")}}, int64(len(line)+1)
	return k.newDescriptor((&link{node: n}).open(unix.O_RDONLY))
}

// uname names a machine after its disk.
func (k *Kernel) uname(a args) (int, errno) {
	u := pointer[unix.Utsname](a[0])
	*u = unix.Utsname{}
	copy(u.Sysname[:], "Linux")
	copy(u.Release[:], "7.3.0")
	copy(u.Nodename[:len(u.Nodename)-1], cmp.Or(k.machine().root.self.name, "sim"))
	return 0, 0
}
