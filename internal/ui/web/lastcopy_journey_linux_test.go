//go:build browser

package web_test

import (
	"testing"

	"resonate/internal/control"
	"resonate/internal/test/level"
)

// TestLastCopyJourney opens each dialog that would remove the only machine with a directory.
func TestLastCopyJourney(t *testing.T) {
	level.E2E(t)
	need(t, "chromium")
	if !isolated(t) {
		return
	}
	j := begin(t, build(t), false)
	j.addAndShare()
	must(t, j.desktop.daemon("Documents").Select(t.Context(), control.SelectionChange{Remove: []string{"notes"}}))
	j.there.sees("#folders", "The only full copy")

	j.there.press("Documents", "Settings", "Remove…")
	j.there.sees("dialog", "is on this machine: 2 in notes.")
	j.there.look("last-copy-folder")

	p := j.here
	p.press("laptop", "Remove…")
	p.sees("dialog", "is on that machine: 2 in notes.")
	p.look("last-copy-machine")
	p.press("Cancel", "resonate", "Documents", "Machines", "Remove laptop")
	p.sees("dialog", "is on that machine: 2 in notes.")
	p.press("Remove it from this folder")
	j.there.press("Remove the folder")
	j.there.sees("#notice", "Removed Documents")
}
