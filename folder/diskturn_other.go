//go:build !linux

package folder

// A DiskTurn does nothing: only Linux lets a thread's priority at the disk be set.
type DiskTurn struct{}

// UsualTurn returns the priority that the process has now.
func UsualTurn() DiskTurn { return DiskTurn{} }

// Last does nothing.
func (DiskTurn) Last() (end func()) { return func() {} }
