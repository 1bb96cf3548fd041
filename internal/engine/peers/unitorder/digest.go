package unitorder

import (
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// FilesOf returns the paths of the database u whose changes are ordered: its journals, and then itself.
func FilesOf(u appfiles.Unit) []string { return append(appfiles.Journals(u.Root), u.Root) }

// Digest sums up the versions of those files that exist. A node that gets the same digest as its peer from what it was
// announced has nothing to ask. That saves a round trip for each fsync of a transaction.
func Digest(u appfiles.Unit, version func(path string) *merkle.Entry) merkle.Hash {
	var all []byte
	for _, path := range FilesOf(u) {
		var hash merkle.Hash
		if e := version(path); e.Live() {
			hash = e.Hash()
		}
		all = append(all, hash[:]...)
	}
	return merkle.HashBlock(all)
}
