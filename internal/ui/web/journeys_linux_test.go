//go:build browser

package web_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"resonate/internal/control"
	"resonate/internal/test/level"
)

// A journey is a user's day with two machines, each with real daemons and its own page. Only the pages start and
// configure the daemons.
type journey struct {
	t               *testing.T
	program         string
	desktop, laptop *machine
	here, there     *page // of the desktop, and of the laptop
}

// TestJourneys does the daily tasks in Chromium, with the mouse and with the keyboard alone.
func TestJourneys(t *testing.T) {
	level.E2E(t)
	need(t, "chromium")
	if !isolated(t) {
		return
	}
	program := build(t)
	t.Run("mouse", func(t *testing.T) {
		j := begin(t, program, false)
		j.run(j.addAndShare, j.ignore, j.override, j.typeWhileSaving, j.undoDeletion, j.conflicts, j.stopAndStart, j.splits, j.versions, j.download, j.burstAndLock, j.pause, j.offer, j.cutOff, j.unplug, j.syncthing, j.settings, j.relay, j.restart, j.remove)
	})
	if os.Getenv("RESONATE_PICTURES") == "" {
		t.Run("guest", func(t *testing.T) {
			j := begin(t, program, false)
			j.run(j.shareReadOnly)
		})
		t.Run("keyboard", func(t *testing.T) {
			j := begin(t, program, true)
			j.run(j.addAndShare, j.ignore, j.undoDeletion, j.conflicts, j.stopAndStart, j.splits)
		})
	}
}

// homes returns the directory for the machines' home directories.
func homes(t *testing.T) string {
	if os.Getenv("RESONATE_PICTURES") != "" { // pictures show the usual paths
		must(t, syscall.Mount("tmpfs", "/home", "tmpfs", 0, "")) // in the test's own namespace
		return "/home"
	}
	root, err := os.MkdirTemp("", "web") // t's own is too long for a socket
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(root) })
	return root
}

func begin(t *testing.T, program string, keyboard bool) *journey {
	root := homes(t)
	j := &journey{t: t, program: program, desktop: startMachine(t, program, "desktop", root+"/ann"), laptop: startMachine(t, program, "laptop", root+"/other")}
	j.here, j.there = openPage(t, j.desktop.link, keyboard), openPage(t, j.laptop.link, keyboard)
	return j
}

func (j *journey) run(steps ...func()) {
	for _, step := range steps {
		step()
		j.here.press("resonate")
		j.here.sees("#folders", "Documents")
	}
}

// bothHave waits until a file in the shared folder has a text on both machines.
func (j *journey) bothHave(name, text string) {
	j.t.Helper()
	j.desktop.has("Documents/"+name, text)
	j.laptop.has("Documents/"+name, text)
}

const (
	report  = "Figures of March\n\nfirst week: 17\nsecond week: 9\nthird week: 12\nfourth week: 8\n\nAll in all a good month.\n"
	oddName = "<img src=x>\u202e\xff.txt"
)

func letter(i int) string { return fmt.Sprintf("letters/%03d.txt", i) }

func (j *journey) shareReadOnly() {
	j.t.Log("share a folder read-only, and remove the guest")
	j.desktop.write("Documents/report.txt", report)
	p := j.here
	p.press("Add a folder")
	p.enter("Directory", "~/Documents")
	p.press("Add the folder", "Share Documents")
	p.sees("#rights", "change and delete everything, read the history")
	p.reach("Access")
	p.do(chromedp.KeyEvent("R"))
	p.sees("#rights", "can change nothing")
	p.press("Create an invitation")
	p.sees("dialog", "The code works once")
	p.look("share-read-only")

	j.laptop.write("Documents/todo.txt", "call back\n")
	j.there.press("Join a folder")
	j.there.enter("Address", p.text("#address"))
	j.there.enter("Code", p.text("#code"))
	j.there.enter("Directory", "~/Documents")
	j.there.press("Join the folder")
	j.there.sees("dialog", "nothing is sent")
	j.there.press("Merge the folders")
	p.sees("dialog", "laptop has joined as a guest")
	p.press("Close")
	j.bothHave("report.txt", report)
	j.there.sees("main", "shared with you read-only")
	p.sees("#folders", "Shared read-only")
	p.sees("#machines", "laptop")
	p.press("Documents", "Machines")
	p.sees("main", "Guest, read-only")
	p.look("guests")
	p.press("Remove laptop", "Remove it from this folder")
	j.there.sees("main", "Removed")
}

func (j *journey) addAndShare() {
	j.t.Log("add a folder, and share it")
	j.desktop.write("Documents/report.txt", report)
	j.desktop.write("Documents/notes/shopping.txt", "buy milk\n")
	j.desktop.write("Documents/notes/"+oddName, "names are text\n")
	for i := range 200 {
		j.desktop.write("Documents/"+letter(i), "Dear reader\n")
	}
	p := j.here
	p.sees("main", "No folders yet")
	p.look("welcome")
	p.press("Add a folder")
	p.enter("Directory", "~/Documents")
	p.look("add")
	p.press("Add the folder")
	p.sees("#folders", "Not shared")
	p.press("Share Documents", "Create an invitation")
	p.sees("dialog", "The code works once")
	p.look("share")

	j.laptop.write("Documents/todo.txt", "call back\n")
	j.there.press("Join a folder")
	j.there.enter("Address", p.text("#address"))
	j.there.enter("Code", p.text("#code"))
	j.there.enter("Directory", "~/Documents")
	j.there.press("Join the folder")
	j.there.sees("dialog", "1 file only on this machine")
	j.there.look("join")
	j.there.press("Merge the folders")
	p.sees("dialog", "laptop has joined. The code is no longer valid")
	p.press("Close")
	j.bothHave("todo.txt", "call back\n")
	j.bothHave(letter(199), "Dear reader\n")
	p.sees("h1", "Everything is in sync")
	p.sees("#machines", "laptop")
	p.sees("#machines", "1 shared folder · direct")
}

func (j *journey) ignore() {
	j.t.Log("ignore a directory")
	p := j.here
	j.desktop.write("Documents/build/old.o", "old")
	j.bothHave("build/old.o", "old")
	p.press("Documents", "Settings", "Ignore rules")
	p.enter("On all machines", "build/")
	p.enter("On this machine only", "*.bak")
	p.sees("#preview", "Will be ignored: 1")
	p.look("ignore")
	p.press("Save the rules")
	p.sees("#preview", "Ignored: 1")
	j.bothHave(".resonateignore", "build/\n")
	j.desktop.write("Documents/build/new.o", "new")
	j.desktop.write("Documents/report.bak", "new")
	j.desktop.write("Documents/later.txt", "later")
	j.bothHave("later.txt", "later")
	p.sees("main", "In sync")
	if got := j.laptop.read("Documents/build/new.o") + j.laptop.read("Documents/report.bak"); got != "" {
		j.t.Errorf("an ignored file was sent: %q", got)
	}
}

func (j *journey) override() {
	j.t.Log("reorder the patterns, and add one that the shared rules override")
	p := j.here
	p.press("Documents", "Settings", "Ignore rules")
	save := func(own string) {
		p.replace("On this machine only", own)
		p.press("Save the rules")
	}
	for _, own := range []string{"*.bak\r!none.bak", "!none.bak\r*.bak"} {
		save(own)
		until(j.t, "the patterns are "+own, func() error {
			list, err := j.desktop.daemon("Documents").Ignored(j.t.Context())
			if err == nil && (len(list) != 2 || list[0].Pattern+"\r"+list[1].Pattern != own) {
				err = fmt.Errorf("they are %v", list)
			}
			return err
		})
		p.press("General")
		p.lacks("#preview")
		p.press("Ignore rules") // loads them again
	}
	save("*.bak\r!/build/x")
	p.sees("#tab [role=alert]", "build/x is still ignored, because of the rule build/ in line 1 of .resonateignore")
}

func (j *journey) typeWhileSaving() {
	j.t.Log("go on typing while the rules are saved")
	p := j.here
	p.press("Documents", "Settings", "Ignore rules")
	p.replace("On all machines", "build/\r*.one")
	evaluate[bool](p, `(real => {
		const held = new Promise(resolve => { window.release = () => { window.fetch = real; resolve() } })
		window.fetch = (url, options) => real(url, options).then(answer => url.endsWith("/rules") ? held.then(() => answer) : answer)
	})(fetch), true`)
	p.press("Save the rules")
	j.bothHave(".resonateignore", "build/\n*.one\n")
	p.replace("On all machines", "build/\r*.two")
	evaluate[bool](p, "release(), true")
	p.press("Save the rules")
	j.bothHave(".resonateignore", "build/\n*.two\n")
}

// approve waits until the desktop has all conflicts. Rewriting most files at once needs approval, on either page.
func (j *journey) approve(conflicts int) {
	j.t.Helper()
	desktop := j.desktop.daemon("Documents")
	for _, p := range []*page{j.here, j.there} {
		p.sees("#problems", "need approval")
		p.press("Approve", "Approve and sync")
	}
	until(j.t, "the conflicts are known", func() error {
		st, err := desktop.Status(j.t.Context())
		if err == nil && (st.Conflicts != conflicts || st.State != "in sync") {
			err = fmt.Errorf("%d conflicts, %s", st.Conflicts, st.State)
		}
		return err
	})
}

func (j *journey) conflicts() {
	j.t.Log("merge one conflict, and resolve 200 at once")
	p := j.here
	j.desktop.stop("Documents")
	j.laptop.stop("Documents")
	for _, p := range []*page{j.here, j.there} {
		p.sees("#problems", "1 folder is stopped")
	}
	j.desktop.write("Documents/report.txt", strings.NewReplacer("17", "71", "good", "very good").Replace(report))
	j.laptop.write("Documents/report.txt", strings.NewReplacer("17", "18", ": 8", ": 11").Replace(report))
	for i := range 200 { // each machine has the newer half
		machines := []*machine{j.desktop, j.laptop}
		for age, text := range []string{"newer\n", "the older one\n"} {
			m, at := machines[(i+age)%2], time.Now().Add(-time.Duration(age)*time.Hour-time.Duration(i)*time.Second)
			m.write("Documents/"+letter(i), text)
			must(j.t, os.Chtimes(m.home+"/Documents/"+letter(i), at, at))
		}
	}
	j.here.press("Start Documents")
	j.there.press("Start Documents")
	j.approve(201)
	p.sees("#problems", "201 unresolved conflicts")
	p.press("Resolve")
	p.sees("#tab", "1–50 of 201")
	p.look("conflicts")

	p.enter("Filter by path", "report")
	p.sees("#tab", "keep in the matching conflict")
	p.press("Compare report.txt")
	p.sees("dialog .sides", "This machine")
	p.enter("Merged file", "")
	evaluate[bool](p, "document.activeElement.setSelectionRange(0, 0), true")
	p.do(chromedp.KeyEvent("Final " + kb.Escape + kb.Escape))
	p.sees("dialog", "Save it, or discard your edits")
	p.press("Save the merged file")
	p.sees("dialog", "still has the conflict marker")
	p.press("Use these lines from This machine")
	p.look("merge")
	p.press("Save the merged file")
	j.bothHave("report.txt", "Final "+strings.NewReplacer("17", "71", "good", "very good", ": 8", ": 11").Replace(report))

	p.press("Files") // leaving the tab clears its filter
	p.sees("#tab", "todo.txt")
	p.press("Conflicts")
	p.sees("#tab", "keep in all 200 conflicts")
	p.press("The newer", "Resolve 200 conflicts")
	p.sees("#notice", "Resolved 200 conflicts")
	p.sees("#tab", "No conflicts")
	for i := range 200 {
		j.bothHave(letter(i), "newer\n")
	}
	j.there.sees("h1", "Everything is in sync")
}

// undoDeletion must not follow a step that deletes many files. The deletions of one second are listed by name, so its
// directory could be on the second page.
func (j *journey) undoDeletion() {
	j.t.Log("undo one's own deletion of a directory")
	must(j.t, os.RemoveAll(j.desktop.home+"/Documents/notes"))
	j.bothHave("notes/shopping.txt", "")
	j.bothHave("notes/"+oddName, "")
	j.here.press("Documents", "History")
	j.here.sees("#tab", "2 files")
	j.here.look("history")
	j.here.press("Restore notes", "Restore 2 files")
	j.bothHave("notes/shopping.txt", "buy milk\n")
	j.bothHave("notes/"+oddName, "names are text\n")
	j.here.lacks("dialog")
	j.here.press("Activity")
	j.here.sees("#tab", "deleted by this machine")
}

func (j *journey) stopAndStart() {
	j.t.Log("stop and start a folder")
	j.desktop.stop("Documents")
	j.here.sees("#problems", "1 folder is stopped")
	j.there.sees("#machines", "Offline")
	j.laptop.write("Documents/todo.txt", "done\n")
	j.here.press("Start Documents")
	j.bothHave("todo.txt", "done\n")
	j.here.sees("h1", "Everything is in sync")
}

func (j *journey) versions() {
	j.t.Log("browse, and look at a version before restoring it")
	p := j.here
	p.press("Documents")
	p.sees("#tab", "report.txt")
	p.look("files")
	p.press("letters", "Next")
	p.sees("#tab", "099.txt")
	p.enter("Search the whole folder", "170")
	p.sees("#tab li", "170.txt")
	p.press("Files", "notes", `<img src=x>\u202e`)
	p.sees("dialog", "names are text")
	j.desktop.write("Documents/notes/shopping.txt", "buy bread\n")
	j.bothHave("notes/shopping.txt", "buy bread\n")
	p.press("Close", "History of shopping.txt", "View notes/shopping.txt")
	p.sees("dialog", "buy milk")
	p.press("Differences")
	p.sees("dialog", "-buy bread\n+buy milk")
	p.look("diff")
	p.press("Restore this version")
	j.bothHave("notes/shopping.txt", "buy milk\n")
}

func (j *journey) download() {
	j.t.Log("download a file and a version that are too large for the page's memory")
	p := j.here
	large := "the first line\n" + strings.Repeat("and so on, again\n", control.MaxVersionRead/16)
	j.laptop.write("large.txt", large)
	must(j.t, os.Rename(j.laptop.home+"/large.txt", j.laptop.home+"/Documents/large.txt"))
	p.downloadsTo(j.desktop.home + "/Downloads")
	p.press("Documents", "large.txt")
	p.sees("dialog", "Only the first 195 KiB are shown")
	p.press("Download")
	j.desktop.has("Downloads/large.txt", large)
	must(j.t, errors.Join(os.Remove(j.desktop.home+"/Downloads/large.txt"), os.Remove(j.desktop.home+"/Documents/large.txt")))
	p.press("Close", "History", "All versions", "Download large.txt") // from the laptop's history
	j.desktop.has("Downloads/large.txt", large)
}

func (j *journey) burstAndLock() {
	j.t.Log("undo a burst of deletions, and release a lock")
	p := j.here
	lock := control.LockRequest{Resource: control.Resource{Path: "plan.txt"}, TTL: time.Hour, Owner: "ann", Why: "release 1.2"}
	laptop := j.laptop.daemon("Documents")
	until(j.t, "plan.txt is locked", func() error {
		_, err := laptop.Lock(j.t.Context(), lock)
		return err
	})
	must(j.t, os.Rename(j.desktop.home+"/Documents/letters", j.desktop.home+"/letters"))
	p.press("Documents", "Activity")
	p.sees("#problems", "need approval")
	p.sees("#tab", "plan.txt locked by ann on laptop")
	p.look("activity")
	p.press("Undo")
	p.sees("dialog", "come back from the other machines")
	evaluate[bool](p, "document.querySelector('dialog .primary').click(), true")
	p.sees("#notice", "Undoing")
	j.bothHave(letter(199), "newer\n")
	p.press("Release the lock of plan.txt", "Release the lock")
	p.sees("#tab h2", "Latest changes")
}

func (j *journey) pause() {
	j.t.Log("a pause is no alarm, on either machine")
	j.here.sees("h1", "Everything is in sync")
	j.here.press("Pause Documents")
	for _, p := range []*page{j.here, j.there} {
		p.sees("#machines", "Paused")
	}
	j.here.sees("h1", "1 folder is paused")
	j.there.sees("h1", "Paused on desktop")
	j.here.look("paused")
	j.here.press("Resume Documents")
	j.here.sees("h1", "Everything is in sync")
}

func (j *journey) offer() {
	j.t.Log("offer another folder to the paired machine")
	j.desktop.write("Photos/first.jpg", "picture")
	j.desktop.write("Photos/2025/old.jpg", "picture")
	j.here.press("Add a folder")
	j.here.enter("Directory", "~/Photos")
	j.here.press("Add the folder", "Share Photos")
	j.here.sees("dialog", "already paired")
	j.here.look("offer")
	j.here.press("Offer to laptop")
	j.there.sees("#offers", "desktop offers the folder Photos")
	j.there.look("offered")
	j.there.press("Decline Photos")
	j.here.sees("#offers", "It was declined")
	j.here.press("Dismiss Photos")
	j.here.lacks("#offers")
	j.there.lacks("#offers")
	j.here.press("Share Photos", "Offer to laptop")
	j.there.press("Accept Photos", "More options", "Choose the directories first", "Accept the folder")
	j.laptop.has("Photos/first.jpg", "picture")
	j.there.press("Photos", "Settings", "Directories")
	j.there.sees("#tab", "left out until you tick them")
	j.there.press("All directories", "resonate")
	j.laptop.has("Photos/2025/old.jpg", "picture")
}

func (j *journey) cutOff() {
	j.t.Log("a machine that gets one of its two folders is not green")
	j.here.sees("h1", "Everything is in sync")
	j.laptop.stop("Photos")
	j.here.sees("#problems", "Cannot reach laptop in Photos")
	j.here.sees("#machines li:nth-child(2) .pill.warn", "Partly connected")
	j.here.look("cut-off")
	j.there.press("Start Photos")
	j.here.sees("h1", "Everything is in sync")
}

func (j *journey) unplug() {
	j.t.Log("a folder loses its disk, and comes back under another name")
	home, p := j.laptop.home, j.there
	must(j.t, os.Rename(home+"/Photos", home+"/../Photos"))
	p.sees("#problems", "A folder is missing: Photos")
	p.sees("#machines .pill.bad", "Missing")
	j.here.sees("#problems", "Cannot reach laptop") // its daemon has stopped
	p.look("missing")
	must(j.t, os.Rename(home+"/../Photos", home+"/Pictures"))
	p.sees("#problems", "it is now at "+home+"/Pictures")
	p.look("moved")
	p.press("Continue there")
	p.sees("h1", "Everything is in sync")
	j.desktop.write("Photos/second.jpg", "picture")
	j.laptop.has("Pictures/second.jpg", "picture")
}

func (j *journey) syncthing() {
	j.t.Log("a former Syncthing folder gets a warning first; it is removed once it is gone")
	p := j.here
	j.desktop.write("Sync/.stignore", "private\n")
	for _, action := range []string{"Join", "Add"} {
		p.press(action + " a folder")
		if action == "Join" {
			p.enter("Address", "127.0.0.1:1")
			p.enter("Code", "none")
		}
		p.enter("Directory", "~/Sync")
		p.press(action + " the folder")
		p.sees("#warning", "what .stignore lists")
		if j.desktop.read("Sync/.resonate/marker") != "" {
			j.t.Errorf("%s: the folder was started before the warning", action)
		}
		if action == "Join" {
			p.press("Cancel")
		}
	}
	p.look("syncthing")
	p.press("Add the folder anyway")
	p.sees("#notice", "/Sync. Share it")
	j.desktop.stop("Sync")
	p.sees("#problems", "1 folder is stopped")
	must(j.t, os.RemoveAll(j.desktop.home+"/Sync"))
	p.press("Remove…", "Remove the folder")
	p.sees("h1", "Everything is in sync")
}

func (j *journey) settings() {
	j.t.Log("limit the bandwidth, and read the log")
	p := j.here
	p.press("Photos", "Settings")
	p.enter("Upload limit", "2")
	p.replace("Keep old versions for", "90")
	p.press("Save the settings")
	p.sees("#notice", "Saved the settings")
	j.desktop.configured("Photos", `max-send = "2MiB"`, `history-age = "90d"`)
	p.look("settings")
	p.press("Log")
	p.sees("#tab .log", "Photos")
	p.look("log")
	p.press("Machines")
	p.sees("#tab", "laptop")
	p.look("machines")
}

func (j *journey) relay() {
	j.t.Log("set a relay, and see when it is down")
	log, err := os.Create(j.laptop.home + "/.relay.log")
	must(j.t, err)
	defer log.Close()
	relay := exec.CommandContext(j.t.Context(), j.program, "relay", "-listen", "127.0.0.1:7300", "-host", "127.0.0.1", "-state", j.laptop.home+"/.relay")
	relay.Stdout = log
	must(j.t, relay.Start())
	var address string
	until(j.t, "the relay's address", func() error {
		out := j.laptop.read(".relay.log")
		if address = regexp.MustCompile(`relay://[^\s']+`).FindString(out); address == "" {
			return fmt.Errorf("it prints %q", out)
		}
		return nil
	})
	p := j.here
	p.press("Documents", "Settings")
	p.enter("Relay", address)
	p.press("Save the settings")
	p.sees("#tab", "Connected to the relay 127.0.0.1:7300")
	must(j.t, relay.Process.Kill())
	_ = relay.Wait() // it was killed
	p.sees("#problems", "Cannot connect to the relay")
	p.look("relay")
}

func (j *journey) restart() {
	j.t.Log("a setting waits for a restart")
	const file = ".config/resonate/Photos.toml"
	j.desktop.write(file, j.desktop.read(file)+"\nmode = \"receive\"\n")
	j.here.sees("#problems", "Settings wait for a restart in Photos – mode")
	j.here.look("restart")
	j.here.press("Restart")
	j.here.sees("#folders", "receive only")
}

func (j *journey) remove() {
	j.t.Log("remove a folder")
	j.here.press("Photos", "Settings", "Remove…", "Remove the folder")
	j.here.sees("#notice", "Removed Photos")
	j.desktop.has("Photos/first.jpg", "picture")
}
