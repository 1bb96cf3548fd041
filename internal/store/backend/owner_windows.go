package backend

import "os"

// checkOwner returns nil: Windows has no user IDs.
func checkOwner(string) error { return nil }

func groupOf(os.FileInfo) (group int, ok bool) { return 0, false }
