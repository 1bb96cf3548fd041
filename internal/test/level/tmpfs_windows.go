package level

// tmpfsSpace returns 0, since Windows has no tmpfs.
func tmpfsSpace(string) uint64 { return 0 }
