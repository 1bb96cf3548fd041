// Package hashname names a temporary file after the content that is written to it.
//
// A swap leaves the displaced file under the temporary name. So after a crash, a temporary file may be a user's. One
// that still has the content in its name is not, and can be removed. That saves the rename by which a partial file is
// marked as complete before it may displace another.
package hashname

import (
	"encoding/hex"
	"strings"
)

// For returns the name of the temporary file temp, which is to get the content with a hash.
func For(temp string, content [32]byte) string { return temp + suffix(content) }

// Matches reports whether For has returned name for that content.
func Matches(name string, content [32]byte) bool { return strings.HasSuffix(name, suffix(content)) }

func suffix(content [32]byte) string { return "=" + hex.EncodeToString(content[:8]) }
