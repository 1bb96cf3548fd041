// Package listorder defines the order in which the mount lists the names of a directory. Read-ahead follows it for
// programs that read files as they are listed.
package listorder

import "hash/maphash"

var seed = maphash.MakeSeed()

// Rank returns a number by which a name is sorted. It stays the same while the process runs.
func Rank(name string) uint64 { return maphash.String(seed, name) }
