//go:build browser

package web_test

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"resonate/internal/test/level"
)

// TestGrants shares folders with a guest, and checks that the page shows what is granted.
func TestGrants(t *testing.T) {
	level.E2E(t)
	if need(t, "chromium"); !isolated(t) {
		return
	}
	program, root := build(t), homes(t)
	desktop, anna := startMachine(t, program, "desktop", root+"/ann"), startMachine(t, program, "anna", root+"/anna")
	desktop.write("Code/.gitignore", ".env\n")
	desktop.write("Code/.env", "secret")
	for _, name := range []string{"Bank", "Code", "Music"} {
		desktop.write(name+"/readme", name)
		desktop.run("start", desktop.home+"/"+name)
	}
	p := openPage(t, desktop.link, false)

	t.Log("an invitation stays visible after its dialog")
	p.press("Share Music", "Create an invitation")
	p.sees("dialog", "The code works once")
	p.press("Close")
	p.sees(".invitations", "An invitation to Music is open, with full access")
	p.look("invitation")
	p.press("Cancel the invitation to Music")
	p.lacks(".invitations")

	t.Log("a reusable code is listed")
	desktop.run("invite", "-dir", desktop.home+"/Music", "-reusable", "-ephemeral", "15m")
	p.sees(".invitations", "made it for any number of machines, which are forgotten when they stay away")

	t.Log("cancelling another code leaves it")
	p.press("Share Music", "Create an invitation")
	p.sees("dialog", "The code works once")
	p.press("Cancel the invitation")
	p.sees("dialog", "made it for any number of machines")
	p.press("Close")
	p.lacks(".invitations li:nth-child(2)")
	p.press("Cancel the invitation to Music")
	p.lacks(".invitations")

	t.Log("the first sharing asks about .gitignore files")
	for _, name := range []string{"Code", "Bank"} {
		p.press("Share " + name)
		if name == "Code" {
			p.sees("dialog", "Leave out what .gitignore files list")
			p.look("share-gitignore")
		}
		p.reach("Access")
		p.do(chromedp.KeyEvent("R"))
		p.sees("#rights", "can change nothing")
		p.press("Create an invitation")
		p.sees("dialog", "The code works once")
		anna.run("join", p.text("#address"), p.text("#code"), "-dir", anna.home+"/"+name, "-no-daemon")
		anna.run("start", anna.home+"/"+name)
		p.sees("dialog", "has joined as a guest")
		p.press("Close")
		anna.has(name+"/readme", name)
	}
	anna.run("wait", "-dir", anna.home+"/Code")
	if got := anna.read("Code/.env"); got != "" {
		t.Errorf("the guest has .env: %q", got)
	}
	p.lacks(".invitations")

	t.Log("a guest is offered folders read-only, and none that it was removed from")
	p.sees("#machines", "Guest")
	p.sees("#folders", "shared with anna (guest)")
	p.press("Bank", "Machines", "Remove anna", "Remove it from this folder")
	p.lacks("#tab li:nth-child(2)")
	p.press("resonate", "anna")
	p.sees(".title .actions :first-child", "Rename")
	p.press("Offer all folders")
	p.sees("dialog", "Left out, because it was removed from there: Bank")
	p.look("offer-all-to-guest")
	p.press("Offer the folders")
	p.sees("#offers", "You offered Music to anna, read-only")
	if got := desktop.run("offers"); strings.Contains(got, "Bank") {
		t.Errorf("the folder that it was removed from is offered:\n%s", got)
	}
	p.press("Withdraw Music", "resonate", "Share Music")
	p.sees("dialog", "Offer read-only")
	p.look("share-with-guest")
	p.press("Offer full access to anna")
	p.sees("#offers", "You offered Music to anna, with full access")

	t.Log("cancelling a reusable code names the member that is off")
	_, command, _ := strings.Cut(desktop.run("invite", "-dir", desktop.home+"/Music", "-reusable"), "resonate join ")
	words := strings.Fields(command)
	anna.run("join", words[0], words[1], "-dir", anna.home+"/Music", "-no-daemon")
	p.press("resonate", "Cancel the invitation to Music")
	p.sees("#notice", "accept it until they hear of that: anna")
}
