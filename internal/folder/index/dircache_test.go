package index

import (
	"path/filepath"
	"testing"

	"resonate/merkle"
)

func TestDirectoryThatIsMadeAgainIsLookedUpAgain(t *testing.T) {
	x := open(t, filepath.Join(t.TempDir(), "index"))
	commitAll(t, x, put("d/f", merkle.File, blocks(2)))
	wantBlocks(t, x, "d/f", blocks(2))
	commitAll(t, x, Change{Path: "d/f"})
	commitAll(t, x, put("d/f", merkle.File, blocks(3)))
	wantBlocks(t, x, "d/f", blocks(3))
}
