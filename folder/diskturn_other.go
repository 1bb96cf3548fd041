//go:build !linux || portable

package folder

// A DiskTurn does nothing on this system: only Linux can set a thread's I/O priority.
type DiskTurn struct{}

// UsualTurn returns the current I/O priority of the process.
func UsualTurn() DiskTurn { return DiskTurn{} }

// Last does nothing.
func (DiskTurn) Last() (end func()) { return func() {} }
