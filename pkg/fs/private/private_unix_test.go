//go:build unix

package private

import (
	"os"
	"testing"
)

func othersCanRead(t *testing.T, path string) bool {
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	return info.Mode()&0o044 != 0
}
