package main

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

var versions = []string{"3.10", "4.4", "5.4"}

// An abi numbers its system calls in the order in which Linux got them.
type abi struct {
	goarch    string
	audit     uint32
	getrandom uint32
	last      [3]uint32 // of each version: finit_module, mlock2 and clone3
}

var abis = []abi{
	{"amd64", unix.AUDIT_ARCH_X86_64, 318, [3]uint32{313, 325, clone3}},
	{"386", unix.AUDIT_ARCH_I386, 355, [3]uint32{350, 376, clone3}},
	{"arm64", unix.AUDIT_ARCH_AARCH64, 278, [3]uint32{273, 284, clone3}},
	{"arm", unix.AUDIT_ARCH_ARM, 384, [3]uint32{379, 390, clone3}},
}

const (
	timerSettime64 = 409
	futexTime64    = 422
	clone3         = 435
	armPrivate     = 0xf0000 // ARM's own calls, such as set_tls, start here
)

// Offsets in struct seccomp_data. Those of arguments are of the low half, on a little-endian machine.
const atNumber, atArch, atArg0, atArg1, atArg2 = 0, 4, 16, 24, 32

// A test compares the word at an offset with a value.
type test struct {
	at    uint32
	op    uint16
	value uint32
}

// rule returns the instructions that end with an action if all tests hold, and otherwise go on.
func rule(action uint32, tests ...test) (code []unix.SockFilter) {
	for i, t := range tests {
		code = append(code,
			unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: t.at},
			unix.SockFilter{Code: unix.BPF_JMP | t.op | unix.BPF_K, K: t.value, Jf: uint8(2*(len(tests)-i) - 1)})
	}
	return append(code, unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: action})
}

func fail(errno unix.Errno, tests ...test) []unix.SockFilter {
	return rule(unix.SECCOMP_RET_ERRNO|uint32(errno), tests...)
}

func call(number uint32) test { return test{atNumber, unix.BPF_JEQ, number} }

// filter returns the program for an index of versions.
func filter(version int, missing unix.Errno) []unix.SockFilter {
	code := rule(unix.SECCOMP_RET_ALLOW, test{atNumber, unix.BPF_JGE, armPrivate})
	code = slices.Concat(code, rule(unix.SECCOMP_RET_ALLOW, call(futexTime64)), rule(unix.SECCOMP_RET_ALLOW, call(timerSettime64)))
	for _, a := range abis {
		arch, newer := test{atArch, unix.BPF_JEQ, a.audit}, test{atNumber, unix.BPF_JGT, a.last[version]}
		code = slices.Concat(code,
			fail(unix.ENOSYS, arch, newer, call(a.getrandom)),
			fail(unix.ENOSYS, arch, newer, call(clone3)),
			fail(missing, arch, newer))
		if a.goarch != runtime.GOARCH {
			continue
		}
		switch versions[version] {
		case "3.10":
			code = append(code, fail(unix.EISDIR, arch, call(unix.SYS_OPENAT), test{atArg2, unix.BPF_JSET, unix.O_TMPFILE &^ unix.O_DIRECTORY})...)
			fallthrough
		case "4.4":
			code = slices.Concat(code,
				fail(unix.EINVAL, arch, call(unix.SYS_FANOTIFY_INIT), test{atArg0, unix.BPF_JSET, unix.FAN_REPORT_FID}),
				fail(unix.ENOTTY, arch, call(unix.SYS_IOCTL), test{atArg1, unix.BPF_JEQ, unix.FICLONE}),
				fail(unix.ENOTTY, arch, call(unix.SYS_IOCTL), test{atArg1, unix.BPF_JEQ, unix.FICLONERANGE}))
		}
	}
	return append(code, rule(unix.SECCOMP_RET_ALLOW)...)
}

// run replaces this process with the command. It returns only an error.
func run(version string, eperm bool, command []string) error {
	index := slices.Index(versions, version)
	if index < 0 {
		return fmt.Errorf("no filter for Linux %s: choose from %v", version, versions)
	}
	path, err := exec.LookPath(command[0])
	if err != nil {
		return err
	}
	missing := unix.ENOSYS
	if eperm {
		missing = unix.EPERM
	}
	runtime.LockOSThread() // the filter belongs to the thread
	code := filter(index, missing)
	if err = install(code); err == unix.EACCES { // only root may filter a program that can gain privileges, such as fusermount
		if err = unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err == nil {
			err = install(code)
		}
	}
	if err != nil {
		return fmt.Errorf("install the seccomp filter: %w", err)
	}
	return fmt.Errorf("run %s: %w", path, unix.Exec(path, command, os.Environ()))
}

func install(code []unix.SockFilter) error {
	program := unix.SockFprog{Len: uint16(len(code)), Filter: &code[0]}
	if _, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program))); errno != 0 {
		return errno
	}
	return nil
}
