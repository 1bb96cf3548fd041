package transfer

import (
	"encoding/hex"
	"strings"
)

// This file names a temporary file after the content that is written to it.
//
// A swap leaves the displaced file under the temporary name. So after a crash, a temporary file may be a user's. One
// that still has the content in its name is not, and can be removed. That saves the rename by which a partial file is
// marked as complete before it may displace another.

// HashedName returns the name of the temporary file temp, which is to get the content with a hash.
func HashedName(temp string, content [32]byte) string { return temp + hashSuffix(content) }

// IsHashedName reports whether HashedName has returned name for that content.
func IsHashedName(name string, content [32]byte) bool {
	return strings.HasSuffix(name, hashSuffix(content))
}

func hashSuffix(content [32]byte) string { return "=" + hex.EncodeToString(content[:8]) }
