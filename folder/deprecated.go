package folder

// A DiskTurn is the I/O priority that this process was started with.
//
// Deprecated: Use [IOPriority].
type DiskTurn = IOPriority

// UsualTurn returns the current I/O priority of the process.
//
// Deprecated: Use [CurrentIOPriority].
func UsualTurn() IOPriority { return CurrentIOPriority() }
