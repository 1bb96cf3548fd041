//go:build !linux || portable

package index

// Unmap does nothing on this system, which reclaims the pages when it needs memory.
func (x *Index) Unmap() {}
