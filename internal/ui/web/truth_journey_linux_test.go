//go:build browser

package web_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"resonate/internal/test/level"
)

// TestPageTellsTheTruth checks that the page reports only what has happened, and offers only what the machine may do.
func TestPageTellsTheTruth(t *testing.T) {
	level.E2E(t)
	n := startNamesakes(t)
	if n == nil {
		return
	}
	for i := range 200 {
		n.there.write(fmt.Sprintf("Work/mail/%03d", i), fmt.Sprint(i))
	}
	for _, name := range []string{"a.txt", "b.txt"} {
		n.there.write("Work/"+name, "first\n")
	}
	n.share("Work")
	n.press("Work")

	n.absentPeer()
	n.slowDeletion()
	n.discardedSides()
	n.narrowScreen()
	n.offerIntoSharedFolder()
	n.gitignoreAnswers()
	n.receiveOnly()
	n.removedMember()
}

func (n *namesakes) absentPeer() {
	n.t.Log("what a machine has made or received stays delivered while it is off")
	n.here.write("Work/mine.txt", "mine")
	n.here.run("wait", "-dir", n.here.home+"/Work")
	n.there.write("Work/theirs.txt", "theirs")
	n.here.has("Work/theirs.txt", "theirs")
	n.there.stop("Work")
	n.here.write("Work/late.txt", "late")
	n.press("Activity")
	for file, text := range map[string]string{"mine.txt": "received by", "theirs.txt": "received by", "late.txt": "not confirmed by"} {
		n.finds(file+" is "+text, fmt.Sprintf(`target(%q)?.closest("li").innerText.includes(%q)`, "History of "+file, text+" pc-2"))
	}
	n.there.run("start", n.there.home+"/Work")
	n.there.has("Work/late.txt", "late")
}

func (n *namesakes) slowDeletion() {
	n.t.Log("a slow deletion is counted in full, and cannot be approved while it is being undone")
	n.press("Files")
	mail := func(i int) string { return fmt.Sprintf("Work/mail/%03d", i) }
	for i := range 60 {
		must(n.t, os.Remove(n.here.home+"/"+mail(i)))
	}
	n.there.has(mail(59), "")
	for i := 60; i < 200; i++ {
		must(n.t, os.Remove(n.here.home+"/"+mail(i)))
	}
	n.finds("200 deletions", `(m => m && +m[1] + +m[2] === 200)(
		document.body.innerText.match(/(\d+) deletions need approval, and (\d+) earlier changes were already sent/))`)
	if got := n.here.run("held", "-dir", n.here.home+"/Work"); !strings.Contains(got, "were already sent") {
		n.t.Errorf("held prints %.300q, want the sent part", got)
	}
	n.there.stop("Work")
	n.press("Undo")
	n.sees("dialog", "were sent before these were held")
	n.press("Undo ")
	n.sees("#problems", "200 deletions are being undone")
	n.omits("#problems", "Approve", "Undo")
	n.there.run("start", n.there.home+"/Work")
	n.there.has(mail(0), "0")
	n.here.has(mail(199), "199")
	n.lacks("#problems")
}

func (n *namesakes) discardedSides() {
	n.t.Log("the history of a file has its discarded side on both machines, and no other file's")
	n.there.stop("Work")
	for _, name := range []string{"a.txt", "b.txt"} {
		n.there.write("Work/"+name, "there\n")
		n.here.write("Work/"+name, "here\n")
	}
	n.there.run("start", n.there.home+"/Work")
	n.press("Conflicts")
	for _, name := range []string{"b.txt", "a.txt"} {
		n.press("Compare "+name, "Use both", "Save the merged file")
		n.lacks("dialog")
	}
	n.there.has("Work/a.txt", "here\nthere\n")
	for _, p := range []*page{n.page, openPage(n.t, n.there.link, false)} {
		p.press("resonate", "Work", "Files", "History of a.txt")
		p.sees("#tab", "A discarded conflict copy: a.conflict-")
		p.omits("#tab", "b.conflict-", "b.txt")
	}
}

func (n *namesakes) narrowScreen() {
	n.t.Log("Back from the top directory brings back a search")
	n.press("Files")
	n.enter("Search the whole folder", "late")
	n.sees("#tab", "1 match")
	evaluate[bool](n.page, `document.querySelector("#tab li small a").click(), true`)
	n.sees("#tab", "mine.txt")
	evaluate[bool](n.page, "history.back(), true")
	n.sees("#tab", "1 match")

	n.t.Log("a notice does not cover the focused button")
	n.do(chromedp.EmulateViewport(340, 600))
	n.press("Settings", "Save the settings")
	n.sees("#notice", "Saved the settings")
	n.finds("a visible button", `(e => (e.scrollIntoView({ block: "end" }), e.getBoundingClientRect().top > document.getElementById("notice").getBoundingClientRect().bottom))(document.activeElement)`)
	n.do(chromedp.EmulateViewport(1280, 800))
}

func (n *namesakes) offerIntoSharedFolder() {
	n.t.Log("an offer is not accepted into a directory that is shared")
	n.there.write("Bank/statement", "secret")
	n.there.run("start", n.there.home+"/Bank")
	n.there.run("offer", "pc-2", "-dir", n.there.home+"/Bank")
	n.press("resonate", "Accept Bank")
	n.replace("Directory", "~/Work")
	n.press("Accept the folder")
	n.sees("dialog", "is already shared with pc-2")
	n.press("Cancel", "Decline")
	n.here.has("Work/statement", "")
}

func (n *namesakes) gitignoreAnswers() {
	n.t.Log("each button answers the question about .gitignore files")
	for _, folder := range []string{"Public", "Private"} {
		n.there.write(folder+"/readme", folder)
		n.share(folder)
		n.here.write(folder+"/.gitignore", ".env\n")
		n.there.has(folder+"/.gitignore", ".env\n")
		n.here.write(folder+"/.env", "secret")
		n.sees("#problems", "1 file that git ignores stays on this machine")
		answer, want := "Leave them out", ""
		if folder == "Public" {
			answer, want = "Send them", "secret"
		}
		n.press(answer)
		n.lacks("#problems")
		n.here.run("wait", "-dir", n.here.home+"/"+folder)
		n.there.has(folder+"/.env", want)
	}
}

func (n *namesakes) receiveOnly() {
	n.t.Log("a receive-only machine can undo its changes, and not send them")
	n.here.run("config", "set", "mode=receive", "-dir", n.here.home+"/Public")
	n.here.run("start", n.here.home+"/Public")
	n.press("Public", "Machines")
	n.sees("#tab", "This machine is receive-only")
	n.here.write("Public/readme", "changed")
	n.sees("#problems", "1 change stays on this machine")
	n.omits("#problems", "Approve")
	n.press("Undo", "Undo 1 change")
	n.here.has("Public/readme", "Public")
	n.press("Add a device")
	n.sees("dialog", "So the device is read-only")
	n.press("Cancel")
}

func (n *namesakes) removedMember() {
	n.t.Log("a removed member has one problem, and no say")
	n.there.run("peers", "forget", "pc-2", "-dir", n.there.home+"/Work", "-yes")
	n.press("resonate", "Work", "Machines")
	n.sees("#problems", "Another machine has removed this one")
	n.sees("#tab", "no longer shared with this machine")
	n.omits("main", "cannot be synced", "Add a machine")
	n.finds("no button for members", `!target("Remove pc-2") && !target("Share Work")`)
	if got, _ := n.here.command("status", n.here.home+"/Work").CombinedOutput(); strings.Contains(string(got), "cannot be synced") {
		n.t.Errorf("status prints %q", got)
	}
}
