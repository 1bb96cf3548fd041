// Command oldkernel runs a command under a seccomp filter that refuses the system calls which an old Linux lacks:
//
//	oldkernel [-eperm] 3.10|4.4|5.4 COMMAND...
//
// The calls fail with ENOSYS. With -eperm they fail with EPERM, as in a container whose filter does not know them.
// getrandom and clone3 keep ENOSYS, since neither Go nor the C library can work with another error there. The flags
// O_TMPFILE and FAN_REPORT_FID and the ioctls that clone files fail as they do on the old kernel, for programs of the
// machine's own architecture. futex_time64 and timer_settime64 are allowed: Go chooses them by the kernel's version.
//
// A filter cannot imitate a flag that an old kernel ignores, a field that it leaves empty, its /proc, its FUSE
// protocol, its file systems or its bugs.
package main

import (
	"flag"
	"fmt"
	"os"
)

func main() {
	eperm := flag.Bool("eperm", false, "refuse with EPERM instead of ENOSYS")
	flag.Parse()
	if flag.NArg() < 2 {
		fmt.Fprintln(os.Stderr, "usage: oldkernel [-eperm] 3.10|4.4|5.4 COMMAND...")
		os.Exit(2)
	}
	fmt.Fprintln(os.Stderr, "oldkernel:", run(flag.Arg(0), *eperm, flag.Args()[1:]))
	os.Exit(1)
}
