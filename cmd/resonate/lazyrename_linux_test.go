package main

import (
	"path/filepath"
	"testing"

	"resonate/internal/level"
)

// TestLazyRenamesAsOnADisk renames files that are not downloaded: over others, to ignored names, and with a pin.
func TestLazyRenamesAsOnADisk(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	files := map[string]string{".resonateignore": "*.bak\n"}
	for _, name := range []string{"thesis", "music/a", "inbox/a", "new/album/a", "old/album/b", "one", "two", "saved", "trip/a", "tar"} {
		files[name] = name
	}
	c, full, lazy := besideFull(t, func(dir string) { putFiles(t, dir, files) })
	lazy.mustPrint("tar", "tar --sparse -c tar 2>/dev/null | tar -xO")
	lazy.mustPrint("thesis music/a", "mv thesis thesis.bak; mv music music.bak; echo $(cat thesis.bak) $(cat music.bak/a)")
	lazy.mustPrint("a", "mkdir 2025; mv -T inbox 2025; test ! -e inbox && ls 2025")
	lazy.mustPrint("a b", "! mv new/album old/ 2>/dev/null && echo $(ls new/album) $(ls old/album)")
	lazy.mustPrint("elsewhere", "mv one two; test -e '"+filepath.Join(lazy.dir, "two")+"' || echo elsewhere")
	if _, err := lazy.client.Pin(t.Context(), []string{"trip"}); err != nil {
		t.Fatal(err)
	}
	c.settled()
	lazy.mustPrint("", "mv trip journey")
	if pins, err := lazy.client.Pinned(t.Context()); err != nil || len(pins) != 1 || pins[0] != "journey" {
		t.Errorf("pinned are %q (%v), want journey", pins, err)
	}
	c.settled()
	lazy.mustPrint("one inbox/a", "echo $(cat two) $(cat 2025/a)")
	full.kill()
	lazy.mustPrint("edited", "echo edited > saved~; mv saved~ saved; cat saved")
	full.start()
	c.settled()
	lazy.mustPrint("saved edited", "cd '"+full.dir+"'; echo saved* $(cat saved)")
}
