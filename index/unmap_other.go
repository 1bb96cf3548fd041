//go:build !linux

package index

// Unmap does nothing here: the system takes the pages of the file back when it needs room.
func (x *Index) Unmap() {}
