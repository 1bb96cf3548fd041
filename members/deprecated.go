package members

import "resonate/durable"

// ReplaceFile replaces a small file, whole and durably.
//
// Deprecated: Use [durable.ReplaceFile].
func ReplaceFile(path string, data []byte) error { return durable.ReplaceFile(path, data) }
