//go:build browser

package web_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/input"
	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"resonate/internal/test/level"
)

// TestPageLosesNothing tries the ways in which a page could lose or spoil a user's work.
func TestPageLosesNothing(t *testing.T) {
	level.E2E(t)
	n := startNamesakes(t)
	if n == nil {
		return
	}
	texts := map[string]string{
		"heading.txt": "Title\r\n=======\nSIDE\r\nlast\n", "live.txt": "one\nSIDE\ntwo\nthree\nfour\n", "gone.txt": "SIDE\n",
		"x1.txt": "SIDE\n", "x2.txt": "SIDE\n", "x3.txt": "SIDE\n", "large.txt": "SIDE\n" + manyLines,
	}
	write := func(m *machine, side string) {
		for name, text := range texts {
			m.write("Work/"+name, strings.Replace(text, "SIDE", side, 1))
		}
	}
	write(n.there, "first")
	for i := range 120 {
		n.there.write("Work/"+letter(i), "Dear reader\n")
	}
	n.share("Work")
	n.there.stop("Work")
	write(n.here, "here")
	write(n.there, "there")
	n.there.run("start", n.there.home+"/Work")
	n.sees("#problems", "7 unresolved conflicts")
	n.press("Resolve")

	n.markersAndLineEnds()
	n.largeMerge()
	n.unsavedMerge()
	n.heldEnter()
	n.unsavedRules()
	n.undoOnlyDeletions()
	n.checkOut()
	n.removedGuest()
}

// reload loads the page again, and agrees to leave it. The page must ask.
func (p *page) reload() {
	p.t.Helper()
	asked := chromedp.Events(p.ctx, cdppage.JavascriptDialogOpening)
	evaluate[bool](p, "setTimeout(() => location.reload()), true")
	for _, err := range asked {
		must(p.t, err)
		break
	}
	_, err := chromedp.Call(p.ctx, cdppage.HandleJavaScriptDialog, cdppage.HandleJavaScriptDialogParams{Accept: true})
	must(p.t, err)
	until(p.t, "the page is loaded again", func() error {
		isNew, err := chromedp.Run(p.ctx, chromedp.Evaluate[bool](`!window.target && document.readyState === "complete"`))
		if err == nil && !isNew {
			err = fmt.Errorf("it is the old one")
		}
		return err
	})
	evaluate[bool](p, helpers)
}

// edit types keys over the first match of a regular expression in the merged file.
func (p *page) edit(pattern, keys string) {
	p.t.Helper()
	p.enter("Merged file", "")
	evaluate[bool](p, fmt.Sprintf(`(e => (m => e.setSelectionRange(m.index, m.index + m[0].length))(e.value.match(%s)))(document.activeElement), true`, pattern))
	p.do(chromedp.KeyEvent(keys))
}

func (n *namesakes) markersAndLineEnds() {
	n.t.Log("a separator is found beside a heading, and each line keeps its end")
	n.press("Compare heading.txt")
	n.edit(`/<{7}.*\n/`, kb.Delete)
	n.edit(`/>{7}.*\n/`, kb.Delete)
	n.press("Save the merged file")
	n.sees("dialog", "still has the conflict marker")
	n.edit(`/(?<=here\n)={7}.*\n/`, "new"+kb.Enter)
	n.edit(`/last/`, "end")
	n.look("merge-edited")
	n.press("Save the merged file")
	n.there.has("Work/heading.txt", "Title\r\n=======\nhere\r\nnew\r\nthere\r\nend\n")
	n.lacks("dialog")
}

var manyLines = strings.Repeat("a line that is the same on both machines\n", 3000)

func (n *namesakes) largeMerge() {
	n.t.Log("a large merge is edited in sections, and saved whole")
	n.press("Compare large.txt")
	n.replace("Merged file, section 2 of 2", "end")
	n.press("Use these lines from This machine")
	first := evaluate[string](n.page, `target("Merged file").value`) // it now fits one field
	if !strings.HasPrefix(first, "here\na line") || !strings.HasSuffix(first, "machines\nend") {
		n.t.Errorf("got a text from %.20q to %q, want the choice and the edit", first, first[max(0, len(first)-20):])
	}
	n.press("Save the merged file")
	n.there.has("Work/large.txt", first)
	n.lacks("dialog")
}

func (n *namesakes) unsavedMerge() {
	n.t.Log("a merge survives Cancel, a reload, and a change of its file")
	n.press("Compare live.txt", "Use these lines from This machine")
	n.edit(`/^/`, "typed ")
	n.press("Cancel")
	n.sees("dialog", "Save it, or discard your edits")
	n.reload()
	n.finds("the typed text", `target("Merged file")?.value.startsWith("typed one\nhere\n")`)
	changed := strings.Replace(n.there.read("Work/live.txt"), "four", "five", 1)
	n.there.write("Work/live.txt", changed)
	n.here.has("Work/live.txt", changed)
	n.press("Save the merged file")
	n.sees("dialog", "now has that change too")
	n.press("Save the merged file")
	n.there.has("Work/live.txt", "typed one\nhere\ntwo\nthree\nfive\n")
	n.lacks("dialog")

	n.t.Log("a merge whose conflict is gone can be downloaded")
	n.downloadsTo(n.here.home + "/Downloads")
	n.press("Compare gone.txt")
	n.replace("Merged file", "my own")
	n.here.run("conflicts", "resolve", n.here.home+"/Work/gone.txt", "-keep", "mine")
	n.press("Save the merged file", "Download the merged file")
	n.here.has("Downloads/gone.txt", "my own")
	n.press("Cancel", "Discard my edits")
	n.lacks("dialog")
}

func (n *namesakes) heldEnter() {
	n.t.Log("Enter resolves one conflict, however long it is held")
	n.sees("#tab", "all 3 conflicts")
	n.reach("Keep x1.txt from this machine")
	enter := func(repeat bool) {
		_, err := chromedp.Call(n.ctx, input.DispatchKeyEvent, input.DispatchKeyEventParams{Type: "keyDown", Key: "Enter", Text: "\r", WindowsVirtualKeyCode: 13, AutoRepeat: &repeat})
		must(n.t, err)
	}
	enter(false)
	n.finds("the focus on the next row's Compare", `document.activeElement === target("Compare x2.txt")`)
	n.reach("Keep x2.txt from this machine")
	evaluate[bool](n.page, `window.clicked = false, addEventListener("click", () => { clicked = true }), true`)
	if enter(true); evaluate[bool](n.page, "clicked") {
		n.t.Error("a repeated key has pressed Keep")
	}
}

func (n *namesakes) unsavedRules() {
	n.t.Log("ignore rules survive another tab, and a reload")
	n.press("Settings", "Ignore rules")
	n.enter("On all machines", "*.tmp")
	n.press("General")
	n.lacks("#preview")
	n.reload()
	n.press("Ignore rules")
	n.finds("the typed rules", `target("On all machines")?.value === "*.tmp"`)
	n.press("Discard…", "Discard my edits")
	n.finds("the saved rules", `target("On all machines").value === ""`)

	n.t.Log("a history of minutes is refused")
	n.press("General")
	n.replace("Keep old versions for", "0.01")
	n.press("Save the settings")
	n.sees("#tab [role=alert]", "at least 1h")
}

func (n *namesakes) undoOnlyDeletions() {
	n.t.Log("undoing a mass deletion leaves an edit that is held with it")
	n.here.stop("Work")
	must(n.t, os.RemoveAll(n.here.home+"/Work/letters"))
	n.here.write("Work/heading.txt", "an unrelated edit\n")
	n.here.run("start", n.here.home+"/Work")
	n.sees("#problems", "changes need approval")
	n.press("Undo")
	n.sees("dialog", "heading.txt")
	n.look("undo")
	n.press("Undo 121 deletions")
	n.here.has("Work/"+letter(119), "Dear reader\n")
	n.sees("#problems", "1 change needs approval")
	n.press("Approve", "Approve and sync 1 change")
	n.there.has("Work/heading.txt", "an unrelated edit\n")
}

func (n *namesakes) checkOut() {
	n.t.Log("a check-out is shown and obeyed while its holder, the only voter, is off")
	n.there.write("Work/live.txt", "a chapter\n")
	n.here.has("Work/live.txt", "a chapter\n")
	n.here.stop("Work") // the other machine gets the vote, and has nobody to hand it to
	n.there.run("lock", n.there.home+"/Work/live.txt", "-offline", "7d", "-why", "on a trip")
	n.here.run("start", n.here.home+"/Work")
	n.press("Activity")
	n.sees("#tab", "on a trip")
	n.here.stop("Work")
	n.there.stop("Work")
	n.here.run("start", n.here.home+"/Work")
	n.sees("#tab", "Checked out when locks were last available")
	n.sees("#tab", "on a trip")
	n.press("Files", "History of live.txt", "Restore live.txt")
	n.sees("#notice", "it is locked by")
	n.here.has("Work/live.txt", "a chapter\n")
	if out, _ := n.here.command("locks", "-dir", n.here.home+"/Work").CombinedOutput(); !strings.Contains(string(out), "on a trip") {
		n.t.Errorf("locks prints %q, want the check-out", out)
	}
}

func (n *namesakes) removedGuest() {
	n.t.Log("a removed guest keeps its own files")
	n.there.write("Music/song", "la")
	n.share("Music", "-read-only")
	n.here.write("Music/mine", "my own")
	n.press("resonate", "Music")
	n.finds("Undo", `target("Undo")`)
	n.there.run("peers", "forget", "pc-2", "-dir", n.there.home+"/Music")
	n.sees("#problems", "the folder is no longer shared with this machine")
	n.omits("#problems", "Undo")
	n.press("Machines")
	n.sees("#tab", "no longer shared with this machine")
	n.omits("main", "shared with you", "is a guest")
	if got := n.here.run("held", "-dir", n.here.home+"/Music"); strings.Contains(got, "revert") {
		n.t.Errorf("held prints %q, want no revert", got)
	}
	if out, err := n.here.command("held", "revert", "-dir", n.here.home+"/Music").CombinedOutput(); err == nil || !strings.Contains(string(out), "nothing was undone") {
		n.t.Errorf("held revert: got %v, %q, want a refusal", err, out)
	}
	n.here.has("Music/mine", "my own")
}
