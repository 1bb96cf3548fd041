package members

import "resonate/pkg/fs/durable"

// ReplaceFile replaces a small file atomically and durably.
//
// Deprecated: Use [durable.ReplaceFile].
func ReplaceFile(path string, data []byte) error { return durable.ReplaceFile(path, data) }
