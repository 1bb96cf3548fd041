//go:build !portable

package placer

import (
	"os"
	"testing"

	"resonate/internal/engine/state/intent"
	"resonate/internal/test/fixture"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A program has opened the file just before the swap. It writes and closes after each stat of that file in turn.
func TestWriteBetweenTheChecksStays(t *testing.T) {
	for after, written := 1, true; written; after++ {
		pl, f := newPlacer(t)
		f.Sync("f", "old")
		temp := f.Folder.TempName()
		f.Write(temp, "newer")
		content, change := Written(temp, f.Folder.DiskAt(temp), nil), intent.Change{Path: "f", Entry: fixture.File("newer", merkle.NodeID{1}, 2)}
		p, err := pl.Prepare(Put{Change: change, Content: &content, Expect: f.Folder.DiskAt("f")})
		if err != nil {
			t.Fatal(err)
		}
		writer, err := os.OpenFile(f.Path("f"), os.O_WRONLY|os.O_APPEND, 0)
		if err != nil {
			t.Fatal(err)
		}
		stats := 0
		pl.root.Seen = func(info safefs.Info) safefs.Info {
			if info.Inode != p.Expect.Inode {
				return info
			}
			if stats++; stats == after {
				_, _ = writer.WriteString(" and mine")
				writer.Close()
			}
			return info
		}
		_, err = p.Commit()
		writer.Close()
		if written = stats >= after; err == nil || written && f.Read("f") != "old and mine" {
			t.Errorf("written after stat %d: got %v, and the file has %q", after, err, f.Read("f"))
		}
	}
}
