//go:build unix

package config

import (
	"os"
	"testing"
)

func TestFoldersAreListedOnce(t *testing.T) {
	u := newHousehold(t)
	u.sync("docs")
	u.sync("docs") // the first state stays
	u.must(os.Symlink("docs", u.at("link")))
	u.configure("a", "docs")
	u.configure("b", "link")
	u.configure("c", "new")
	u.lists("docs", "new")
}
