//go:build browser

package web_test

import (
	"os"
	"strings"
	"testing"

	"resonate/internal/test/level"
)

// TestStoreJourney creates a store on one machine's page, and joins it on another's.
func TestStoreJourney(t *testing.T) {
	level.E2E(t)
	need(t, "chromium")
	if !isolated(t) {
		return
	}
	j := begin(t, build(t), false)
	j.desktop.write("Documents/report.txt", report)
	j.laptop.write("Documents/todo.txt", "call back\n")
	disk := j.desktop.home + "/usb"
	must(t, os.Mkdir(disk, 0o700))

	p := j.here
	p.press("Add a folder")
	p.enter("Directory", "~/Documents")
	p.press("Add the folder", "Documents", "Settings", "Store", "Create a store")
	p.enter("Address", "s3://")
	p.sees("dialog", "Secret key")
	p.look("store-create")
	p.replace("Address", disk+"/store")
	p.press("Continue")
	p.sees("#phrase", "-")
	phrase := p.text("#phrase")
	p.look("store-phrase")
	p.press("I have written it down")
	p.enter("Recovery phrase", phrase[5:])
	p.press("Create the store")
	p.sees("dialog", "That is not the recovery phrase")
	p.replace("Recovery phrase", strings.ToLower(phrase))
	p.press("Create the store")
	p.sees("#store", "Everything is uploaded")

	j.there.press("Join a folder", "Join a store instead")
	j.there.sees("dialog", "Recovery phrase")
	j.there.enter("Address", disk+"/store")
	j.there.enter("Recovery phrase", phrase)
	j.there.enter("Directory", "~/Documents")
	j.there.press("Join the store")
	j.there.sees("dialog", "1 file only on this machine")
	j.there.look("store-join")
	j.there.press("Merge the folders")
	j.there.sees("#folders", "· uploaded to the store")
	p.press("Sync now")
	j.bothHave("todo.txt", "call back\n")
	j.bothHave("report.txt", report)
	p.press("Check")
	p.sees("#notice", "The store is intact")
	p.look("store")

	must(t, os.Rename(disk, disk+"-unplugged"))
	p.press("Sync now")
	p.sees("#problems", "plugged in")
	p.look("store-away")
	p.press("Remove the store", "Remove the store")
	p.sees("body", "To remove it anyway, ask again")
	p.press("Remove the store", "Remove the store")
	p.sees("#tab", "This folder has no store")
}
