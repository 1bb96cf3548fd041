package main

import (
	"runtime"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
)

func TestStatusTellsOnceWhatIsOwn(t *testing.T) {
	s := control.Status{Own: []string{".config/resonate", ".local/state/resonate", "p/.resonate", "q/.resonate"}}
	got := renderStatus(s, time.Now())
	if want := "own        .config/resonate, .local/state/resonate and 2 more: resonate's own files, never synced\n"; strings.Count(got, want) != 1 {
		t.Errorf("got %s\nwant %s", got, want)
	}
	if got := renderStatus(control.Status{}, time.Now()); strings.Contains(got, "own") {
		t.Errorf("got %s\nwant nothing of what is resonate's own", got)
	}
}

func TestStatusShowsTemporaryNodesAndPendingRestarts(t *testing.T) {
	s := control.Status{Folder: control.Folder{Path: "/my docs"}, Temporary: true, Restart: []string{"mode", "port"}}
	got := renderStatus(s, time.Now())
	quoted := `'/my docs'`
	if runtime.GOOS == "windows" {
		quoted = `"/my docs"`
	}
	for _, want := range []string{"daemon     temporary: ", "restart    needed to apply mode, port: resonate start " + quoted + "\n"} {
		if !strings.Contains(got, want) {
			t.Errorf("got %s\nwant %s", got, want)
		}
	}
}
