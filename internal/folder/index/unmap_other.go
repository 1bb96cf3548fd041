//go:build !linux || portable

package index

import "go.etcd.io/bbolt"

// Unmap does nothing on this system, which reclaims the pages when it needs memory.
func (x *Index) Unmap() {}

func unmap(*bbolt.Tx) {}
