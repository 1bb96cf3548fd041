//go:build linux && (amd64 || arm64)

package kernel

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// args are the arguments of a system call.
type args [6]uintptr

// int returns an argument that C declares as an int.
func (a args) int(i int) int { return int(int32(a[i])) }

// pointer converts an argument to a pointer. The caller of the system call keeps the memory alive and in place.
func pointer[T any](address uintptr) *T { return *(**T)(unsafe.Pointer(&address)) }

// buffer returns the caller's memory at an address.
func buffer(address, length uintptr) []byte {
	if length == 0 {
		return nil
	}
	return unsafe.Slice(pointer[byte](address), length)
}

// text returns the NUL-terminated string at address. It aliases the caller's memory, so clone it before keeping it.
func text(address uintptr) string {
	if address == 0 {
		return ""
	}
	start, length := pointer[byte](address), 0
	for *(*byte)(unsafe.Add(unsafe.Pointer(start), length)) != 0 {
		length++
	}
	return unsafe.String(start, length)
}

// addressOf returns the address of b, which must be on the heap.
func addressOf(b []byte) uintptr { return uintptr(unsafe.Pointer(unsafe.SliceData(b))) }

// errno is the error of a system call; 0 is none.
type errno = unix.Errno
