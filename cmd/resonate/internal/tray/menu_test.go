package tray

import (
	"slices"
	"testing"

	"resonate/internal/ui/traystate"
)

// A slot that the icon lacks would drop an entry silently.
func TestLongMenuFillsItsSlots(t *testing.T) {
	v := traystate.View{Heading: "Much", Attention: make([]traystate.Item, 100), Folders: make([]traystate.Folder, 100)}
	v.Folders[0].Paused, v.Folders[1].News = true, new(traystate.Alerts)
	menu := menuOf(v)
	for i, section := range menu {
		if len(section) != sectionSizes[i] {
			t.Errorf("section %d has %d entries, want %d", i, len(section), sectionSizes[i])
		}
	}
	if last := menu[1][maxFolders-1]; last.text != "89 more…" || !slices.Equal(last.do.command, openPage(traystate.Overview).command) {
		t.Errorf("the folders end with %q, which does %v; want 89 more on the page", last.text, last.do)
	}
}

func TestMissingFolderLeadsToThePage(t *testing.T) {
	got := menuOf(traystate.View{Folders: []traystate.Folder{{Path: []byte("/a"), Gone: true}}})[1][0].do
	if want := openPage("/%2Fa/files/"); got.folder != "" || !slices.Equal(got.command, want.command) {
		t.Errorf("got %v, want %v", got, want)
	}
}
