//go:build browser

package web_test

import (
	"strings"
	"testing"

	"resonate/internal/test/level"
)

// TestDeviceJourney adds a device on the page, and removes it.
func TestDeviceJourney(t *testing.T) {
	level.E2E(t)
	need(t, "chromium")
	if !isolated(t) {
		return
	}
	m := startMachine(t, build(t), "desktop", homes(t)+"/ann")
	m.write("Documents/report.txt", report)
	m.write("Documents/Films/film.txt", report)
	p := openPage(t, m.link, false)
	p.press("Add a folder")
	p.enter("Directory", "~/Documents")
	p.press("Add the folder", "Documents", "Machines", "Add a device")
	p.enter("Name", "my tv")
	p.press("Read-only", "Add the device")
	p.sees("dialog", "want a name of small letters")
	p.omits("dialog", "bad argument")
	p.replace("Name", "TV")
	p.enter("Only this directory", "Films/")
	p.press("Add the device")
	p.sees("#fingerprint", "SHA256:")
	if got := p.text("#password"); len(got) != 20 {
		t.Errorf("got the password %q", got)
	}
	p.look("device-added")
	p.press("Close")
	p.sees("#devices", "Only Films · Read-only")
	p.sees(".title", "Used by devices")
	p.look("devices")
	if got := m.run("devices"); !strings.HasPrefix(got, "tv ") {
		t.Errorf("resonate devices prints %q", got)
	}
	p.press("Remove the device tv", "Remove the device")
	p.sees("#devices", "any SFTP app")
}
