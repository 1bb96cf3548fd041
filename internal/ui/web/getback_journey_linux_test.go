//go:build browser

package web_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"resonate/internal/control"
	"resonate/internal/folder/historydir"
	"resonate/internal/test/level"
)

// TestGettingThingsBack finds, restores and receives files, and signs in and out.
func TestGettingThingsBack(t *testing.T) {
	level.E2E(t)
	getThingsBack(t, 200)
}

// TestGettingThingsBackAtScale does the same among 100,000 files, and logs the times.
func TestGettingThingsBackAtScale(t *testing.T) {
	level.Soak(t)
	getThingsBack(t, 100_000)
}

func getThingsBack(t *testing.T, files int) {
	need(t, "chromium")
	if !isolated(t) {
		return
	}
	j := begin(t, build(t), false)
	for i := range files {
		j.desktop.write(fmt.Sprintf("Documents/Scans/Box %d/page %d.txt", i/500, i), fmt.Sprint(i))
	}
	for _, name := range oddFiles {
		j.desktop.write("Documents/"+name, name)
	}
	j.run(j.joinByPasting, j.search, j.restoreDeleted, j.longHistory, j.restoreToTime, j.slowTransfer, j.peerAway)
	j.signInAndOut()
}

var (
	longName = "Work/" + strings.Repeat("LongName", 12) + " résumé.txt"
	oddFiles = []string{
		"Zebra.txt", "apple 10.txt", "Apple 2.txt", "Résumé.txt", "Work/RESUME 100% #1 & a+b?.txt", "Work/" + oddName, longName,
		"Work/写真 🦓.txt", "Work/two\nlines", "Trip to Kraków/day 1.txt", "Trip to Kraków/\xfe/day 2.txt", "Videos/re\u0301sume\u0301.mp4",
	}
)

// timed logs how long an action takes.
func (j *journey) timed(what string, action func()) {
	began := time.Now()
	action()
	j.t.Logf("%s: %v", what, time.Since(began).Round(time.Millisecond))
}

func (j *journey) joinByPasting() {
	j.t.Log("add a folder by its URL, and join it with the printed command")
	p := j.here
	p.press("Add a folder")
	p.enter("Directory", `"file://`+j.desktop.home+`/Documents"`)
	p.press("Add the folder")
	p.sees("#folders", "Not shared")
	p.press("Share Documents", "Create an invitation", "Join from a terminal")
	p.sees("details code", "resonate join")
	j.there.press("Join a folder")
	j.there.enter("Address", "$ "+p.text("details code")+"\t")
	until(j.t, "the directory is filled in", func() error {
		if got := evaluate[string](j.there, `target("Directory").value`); got != "~/Documents" {
			return fmt.Errorf("it is %q", got)
		}
		return nil
	})
	j.there.replace("Directory", "$HOME/Documents")
	j.there.look("pasted")
	j.there.press("Join the folder")
	p.sees("dialog", "laptop has joined")
	p.press("Close")
	for _, name := range oddFiles {
		j.bothHave(name, name)
	}
	p.sees("h1", "Everything is in sync")
}

func (j *journey) search() {
	j.t.Log("browse and search")
	p := j.here
	must(j.t, j.desktop.daemon("Documents").Select(j.t.Context(), control.SelectionChange{Remove: []string{"Videos"}}))
	p.press("Documents")
	p.sees("#tab li:nth-child(3)", "Videos Not on this machine")
	for i, name := range []string{"Work", "Apple 2.txt", "apple 10.txt", "Résumé.txt", "Zebra.txt"} {
		p.sees(fmt.Sprintf("#tab li:nth-child(%d)", i+4), name)
	}
	if tabs := evaluate[int](p, `document.querySelectorAll(".tabs a").length`); tabs > 6 {
		j.t.Errorf("got %d tabs, want at most 6", tabs)
	}
	p.look("browse")
	p.press("Scans")
	p.sees("#tab", "Box 0")
	j.timed("typing a search", func() {
		p.enter("Search the whole folder", "resume")
		p.sees("#tab", "4 matches in")
	})
	p.look("search")
	j.timed("typing a search for nearly all files", func() {
		p.replace("Search the whole folder", "PAGE")
		p.sees("#tab li:nth-child(11)", "page 10.txt")
	})
	p.press("Next")
	p.sees("#tab li", "page 50.txt")
}

func (j *journey) restoreDeleted() {
	j.t.Log("restore one deleted file, and then several")
	p, top := j.here, j.desktop.home+"/Documents/"
	must(j.t, errors.Join(os.Remove(j.laptop.home+"/Documents/Zebra.txt"), os.RemoveAll(top+"Trip to Kraków")))
	j.bothHave("Zebra.txt", "")
	j.timed("listing the deleted files", func() {
		p.press("Documents", "History")
		p.sees("#tab", "Zebra.txt\n\nDeleted on laptop")
	})
	p.sees("#tab", "2 files")
	p.press("Select Trip")
	p.look("deleted")
	for _, name := range oddFiles[4:9] {
		must(j.t, os.Remove(top+name))
		j.bothHave(name, "")
	}
	p.press("All versions")
	p.sees("#tab", "Work 5 deleted files")
	p.look("versions")
	p.press("Deleted files")
	p.sees("#tab", "🦓.txt\n\nDeleted on this machine")
	p.look("deleted-odd")
	p.press("Restore Zebra.txt")
	p.lacks("#tab li:nth-child(8)")
	p.sees("#tab li:focus-within", "Deleted")
	p.press("Select this page", "Restore 6 selected")
	p.sees("#plan", "7 deleted files come back")
	p.look("several")
	p.press("Restore 7 files")
	for _, name := range oddFiles[:11] {
		j.bothHave(name, name)
	}
	p.sees("#tab", "No deleted files")
}

func (j *journey) longHistory() {
	j.t.Log("see the newest part of a long history, and then all")
	p, top := j.here, j.desktop.home+"/Documents/"
	var kept []string
	for i := range 1100 {
		kept = append(kept, top+historydir.KeptPath(fmt.Sprintf("mail %d.eml", i), time.Now().Add(-time.Duration(i+1)*time.Minute)))
		must(j.t, os.WriteFile(kept[i], nil, 0o600))
	}
	p.press("Documents", "History", "All versions")
	p.sees("#tab", "This history is large")
	p.look("versions-partial")
	p.press("Show all")
	p.sees("#tab .pager", "of 1,1")
	p.press("Deleted files")
	p.sees("#tab li:nth-child(2)", "mail 0.eml")
	p.sees("#tab .pager", "or more")
	for page := 1; page < 6; page++ {
		p.press("Next")
		p.sees("#tab li:nth-child(2)", fmt.Sprintf("mail %d.eml", 50*page))
	}
	for _, file := range kept {
		must(j.t, os.Remove(file))
	}
}

func (j *journey) restoreToTime() {
	j.t.Log("restore a directory as it was")
	p, top := j.here, j.desktop.home+"/Documents/"
	// The file to move has no history. A version that the peer displaced just before the time could be restored.
	j.desktop.write("Documents/Work/draft.txt", "draft")
	j.bothHave("Work/draft.txt", "draft")
	at := time.Now().Truncate(time.Second).Add(time.Second) // the field has whole seconds
	time.Sleep(time.Until(at.Add(10 * time.Millisecond)))
	must(j.t, errors.Join(os.Remove(top+oddFiles[4]), os.Rename(top+"Work/draft.txt", top+"moved")))
	for _, name := range []string{oddFiles[7], "Work/new.txt", "Zebra.txt"} {
		j.desktop.write("Documents/"+name, "later")
		j.bothHave(name, "later")
	}
	p.press("Documents", "History of Work", "Restore to a time", "A week ago")
	p.sees("#plan", "There is nothing to restore")
	j.timed("the preview", func() {
		evaluate[bool](p, fmt.Sprintf(`Object.assign(target("Date"), { value: %q }).dispatchEvent(new Event("input"))`, at.Format("2006-01-02T15:04:05")))
		p.sees("#plan", "1 file gets its earlier content")
	})
	p.look("restore")
	p.press("Restore 2 files")
	p.sees("#notice", "Restored 2 files. 1 other was left out")
	for name, text := range map[string]string{oddFiles[4]: oddFiles[4], oddFiles[7]: oddFiles[7], "Work/new.txt": "later", "Zebra.txt": "later"} {
		j.bothHave(name, text)
	}
}

func (j *journey) slowTransfer() {
	j.t.Log("a file below 32 MiB on a slow line is named on both machines")
	limit := func(rate string) { j.laptop.run("config", "set", "-dir", j.laptop.home+"/Documents", "max-send="+rate) }
	limit("300KiB")
	film := make([]byte, 30<<20)
	rand.Read(film)
	j.laptop.write("film", string(film))
	must(j.t, os.Rename(j.laptop.home+"/film", j.laptop.home+"/Documents/Work/Día 1.mp4"))
	j.there.press("Documents")
	j.here.sees("#folders", "Día 1.mp4")
	j.here.look("receiving-overview")
	j.here.press("Documents")
	j.there.sees("#transfers", "Work/Día 1.mp4")
	j.here.sees("#transfers", " of 30 MiB, ")
	j.here.look("receiving")
	j.there.look("sending")
	must(j.t, os.Symlink("Día 1.mp4", j.laptop.home+"/Documents/Work/latest"))
	j.here.sees("#waits", "it is a link, and waits for Work/Día 1.mp4")
	j.there.sees("#waits", "it is a link, and waits for Work/Día 1.mp4")
	j.there.look("waiting")
	limit("0")
	j.here.lacks("#transfers")
	j.there.lacks("#waits")
}

func (j *journey) peerAway() {
	j.t.Log("the machine that keeps a deleted file is away")
	must(j.t, os.Remove(j.desktop.home+"/Documents/Apple 2.txt"))
	j.bothHave("Apple 2.txt", "")
	j.laptop.stop("Documents")
	j.here.press("Documents", "History")
	j.here.sees("#tab", "is not connected")
	j.here.sees("#tab", "Unavailable")
	j.here.look("unavailable")
}

func (j *journey) signInAndOut() {
	j.t.Log("the sign-in outlasts the host, until it is revoked")
	p, m := j.here, j.desktop
	load := func(address string) {
		p.do(chromedp.Navigate("about:blank"), chromedp.Navigate(address))
		evaluate[bool](p, helpers)
	}
	newLink := func() string { return regexp.MustCompile(`http://\S+`).FindString(m.run("web")) }
	link := newLink()
	load(link)
	p.sees("#folders", "Documents")
	st, err := m.daemon("Documents").Status(j.t.Context())
	must(j.t, err)
	must(j.t, syscall.Kill(st.PID, syscall.SIGKILL))
	p.sees("main", "This page is disconnected")
	m.run("start", m.home+"/Documents")
	p.sees("#folders", "Documents")
	bookmark, _, _ := strings.Cut(link, "#")
	load(bookmark)
	p.press("Machine settings")
	p.sees("#browsers", "This browser")
	p.look("browsers")
	p.press("Sign out this browser", "Sign out")
	p.sees("main", "This browser is not signed in")
	load(regexp.MustCompile(`http://\S+`).FindString(m.run("web", "-at", "/settings")))
	p.sees("#browsers", "This browser")
	m.run("web", "-sign-out")
	load(bookmark)
	p.sees("main", "This browser is not signed in")
}
