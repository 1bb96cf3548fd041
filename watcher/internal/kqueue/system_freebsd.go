package kqueue

import "golang.org/x/sys/unix"

const openForEvents = unix.O_RDONLY
