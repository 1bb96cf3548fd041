//go:build !386 && !arm

package casefoldfs

import (
	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
)

// key is what two names have in common that the file system takes for one.
func key(name string) string { return norm.NFD.String(cases.Fold().String(norm.NFD.String(name))) }
