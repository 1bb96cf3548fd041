package safefs

// A Lookout detects writes to a file by other processes.
//
// Deprecated: Use [WriteMonitor].
type Lookout = WriteMonitor

// LookOut starts monitoring writes to an open file.
//
// Deprecated: Use [MonitorWrites].
func LookOut(file int) (*WriteMonitor, error) { return MonitorWrites(file) }
