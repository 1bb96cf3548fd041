package unitorder

import (
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file lets a receiver find out without a barrier that it has all versions of a database and its journals that
// belong together. inbox.go describes the whole.

// FilesOf returns the paths of the database u whose changes are ordered: its journals, and then itself.
func FilesOf(u appfiles.Unit) []string { return append(appfiles.Journals(u.Root), u.Root) }

// Digest returns a hash of the live versions of the database u and its journals. If a receiver computes the same digest
// from the announcements as their sender did, it has the complete set and needs no barrier. That saves a round trip for
// each fsync of a transaction.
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
