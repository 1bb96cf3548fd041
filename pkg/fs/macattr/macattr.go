// Package macattr presents the extended attributes of macOS as Linux has them, which is how they are synced.
//
// macOS has no namespaces, so its NAME is synced as "user.NAME". Linux can store that, in earlier releases too. The
// package has no system calls of its own, so that it can be tested everywhere.
package macattr

import (
	"slices"
	"strings"
	"syscall"
)

const (
	userPrefix  = "user."
	applePrefix = "com.apple."

	tags         = applePrefix + "metadata:_kMDItemUserTags"
	comment      = applePrefix + "metadata:kMDItemFinderComment"
	finderInfo   = applePrefix + "FinderInfo" // has the color of a tag
	resourceFork = applePrefix + "ResourceFork"
)

// travels reports whether an attribute belongs to the file. Most of Apple's belong to the machine: quarantine,
// provenance and access rights are its security decisions, decmpfs is how it stores the content, and the date of the
// last use changes when a file is opened. Apple keeps adding such attributes, so only known ones are synced.
func travels(name string) bool {
	switch name {
	case tags, comment, finderInfo, resourceFork, applePrefix + "TextEncoding":
		return true
	}
	signature := strings.HasPrefix(name, applePrefix+"cs.") // of a script in an application
	return signature || name != "" && !strings.HasPrefix(name, applePrefix)
}

// local returns the name on macOS of a synced attribute, if it is stored there.
func local(synced string) (name string, ok bool) {
	name, ok = strings.CutPrefix(synced, userPrefix)
	return name, ok && travels(name)
}

// IsLabel reports whether a synced attribute holds the tags or the comment that a user gave a file in the Finder.
func IsLabel(synced string) bool {
	name, ok := local(synced)
	return ok && (name == tags || name == comment || name == finderInfo)
}

// A System is the system calls of macOS for an open file. Given no buffer, Flistxattr and Fgetxattr return the size.
// The methods take and return synced names, and refuse other attributes with ENOTSUP.
type System struct {
	Flistxattr   func(fd int, buffer []byte) (int, error)
	Fgetxattr    func(fd int, name string, buffer []byte) (int, error)
	Fsetxattr    func(fd int, name string, value []byte, flags int) error
	Fremovexattr func(fd int, name string) error
}

// maxList bounds the names of one file, in bytes.
const maxList = 1 << 20

// List returns the names of the attributes that are synced.
func (s System) List(fd int) (names []string, err error) {
	list, err := read(maxList, func(b []byte) (int, error) { return s.Flistxattr(fd, b) })
	if err == syscall.ENOTSUP { // by this file system
		return nil, nil
	}
	for name := range strings.SplitSeq(string(list), "\x00") {
		if travels(name) {
			names = append(names, userPrefix+name)
		}
	}
	return names, err
}

// Get returns a value, or E2BIG if it has more than limit bytes. A resource fork can be as large as a file.
func (s System) Get(fd int, synced string, limit int) ([]byte, error) {
	name, ok := local(synced)
	if !ok {
		return nil, syscall.ENOTSUP
	}
	return read(limit, func(b []byte) (int, error) { return s.Fgetxattr(fd, name, b) })
}

// read asks for the size, and then for the bytes. It starts again if they have grown in between. A resource fork is
// then cut off without an error, which a spare byte reveals.
func read(limit int, call func(buffer []byte) (int, error)) ([]byte, error) {
	for {
		size, err := call(nil)
		switch {
		case err == syscall.EINTR:
			continue
		case err != nil:
			return nil, err
		case size > limit:
			return nil, syscall.E2BIG
		case size == 0:
			return []byte{}, nil
		}
		b := make([]byte, size+1)
		switch n, err := call(b); {
		case err == nil && n <= size:
			return slices.Clip(b[:n]), nil
		case err != nil && err != syscall.ERANGE && err != syscall.EINTR:
			return nil, err
		}
	}
}

// Set creates or replaces an attribute.
func (s System) Set(fd int, synced string, value []byte) error {
	name, ok := local(synced)
	if !ok {
		return syscall.ENOTSUP
	}
	if name == resourceFork { // it is written like a file, so the end of a longer one would remain
		if size, err := s.Fgetxattr(fd, name, nil); err == nil && size > len(value) {
			if err := s.Fremovexattr(fd, name); err != nil {
				return err
			}
		}
	}
	return s.Fsetxattr(fd, name, value, 0)
}

// Remove removes an attribute.
func (s System) Remove(fd int, synced string) error {
	name, ok := local(synced)
	if !ok {
		return syscall.ENOTSUP
	}
	return s.Fremovexattr(fd, name)
}
