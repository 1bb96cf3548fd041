package traystate

import (
	"strings"
	"testing"

	"resonate/internal/control"
)

func TestUndecidedFilesAreNotified(t *testing.T) {
	u := &control.Undecided{Files: 2, Cause: "2 files stay", Remedy: "to keep: one ; to send: two"}
	notices := AlertsOf(control.Status{Folder: control.Folder{Path: "/code"}, Undecided: u}).Notices
	if len(notices) != 1 || !notices[0].Unique || !strings.HasSuffix(notices[0].Title, u.Cause) || !strings.HasSuffix(notices[0].Text, "one\nor to send: two") {
		t.Errorf("got %+v, want one unique notice with the number and both commands", notices)
	}
}
