package main

import (
	"errors"
	"image"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
)

// colleagues returns two daemons that have not run yet.
func colleagues(t *testing.T) (c *cluster, ann, bob *daemon) {
	c = newCluster(t)
	ann = c.add("ann")
	return c, ann, c.add("bob", ann)
}

func TestNautilusOnDesktop(t *testing.T) {
	p := newPanel(t)
	c, ann, bob := colleagues(t)
	for _, name := range []string{"budget & plan.txt", "letter.txt", "photos/2025/cat.txt"} {
		ann.write(name, name)
	}
	ann.start(withLocks)
	bob.start(withLocks)
	c.settled()
	bob.mustRun("ignore", "notes.txt") // so that ann's stays only there
	ann.write("notes.txt", "")
	ann.mustRun("select", "remove", "photos/2025")
	bob.mustRun("lock", "letter.txt", "-wait", "1m")

	w := newFileWindow(p, ann, "nautilus")
	p.check(os.WriteFile(ann.dir+"/agenda.txt", []byte("unreadable"), 0))
	w.open(ann.dir)
	at := w.shows("problem", "synced", "locked", "syncing", "elsewhere")
	agenda, budget, letter, photos := at[0].icon(), at[1].icon(), at[2].icon(), at[4].icon()
	w.picture("emblems")
	w.openMenu(letter, "locked")
	w.run("xdotool", "key", "Escape")

	w.choose(agenda, 3, "problem")
	w.opensPage(ann, "files/")
	w.choose(budget, 2, "versions")
	w.opensPage(ann, "history/budget%20%26%20plan.txt")

	w.choose(photos, 2, "keep")
	w.shows("problem", "synced", "locked", "syncing", "synced")
	ann.holds("photos/2025/cat.txt", "photos/2025/cat.txt")
	w.choose(photos, 1, "free")
	w.shows("problem", "synced", "locked", "syncing")
	w.choose(photos.Add(image.Pt(300, 150)), 1, "background")
	w.shows("problem", "synced", "locked", "syncing", "synced")

	p.check(os.Remove(ann.dir + "/agenda.txt"))
	w.shows("synced", "locked", "syncing", "synced")
	bob.mustRun("unlock", "letter.txt")
	ann.stop()
	w.shows()
	w.picture("stopped")
	ann.write("budget & plan.txt", "\x00ann")
	bob.write("budget & plan.txt", "\x00bob")
	ann.start(withLocks)
	at = w.shows("problem", "problem", "synced", "syncing", "synced")
	w.choose(at[0].icon(), 3, "conflict")
	w.opensPage(ann, "conflicts/")
}

func TestFilesOnDemandOnDesktop(t *testing.T) {
	p := newPanel(t)
	c, ann, bob := colleagues(t)
	ann.write("a_\xe4;.txt", "1")
	ann.write("b.txt", "2")
	ann.start(withLocks)
	bob.args = []string{"-lazy", "-mount", "auto"}
	bob.startMounted()
	c.settled()
	pins := func(want string) {
		t.Helper()
		c.until(time.Minute, func() error {
			if got, err := control.ListPins(t.Context(), bob.locks()); err != nil || strings.Join(got, " ") != want {
				return errors.Join(err, errors.New("the pins are: "+strings.Join(got, " ")))
			}
			return nil
		})
	}
	for _, program := range []string{"nautilus", "nemo", "caja"} {
		w := newFileWindow(p, bob, program)
		w.open(bob.mount())
		at := w.shows("elsewhere", "elsewhere")[0].icon()
		w.choose(at, 1, "pin")
		pins("a_\ufffd;.txt")
		w.shows("synced", "elsewhere")
		w.choose(at, 1, "unpin")
		pins("")
		ann.write("a_\xe4;.txt.new", program) // a new file is not downloaded
		p.check(os.Remove(ann.dir + "/a_\xe4;.txt"))
		c.settled()
		p.check(os.Rename(ann.dir+"/a_\xe4;.txt.new", ann.dir+"/a_\xe4;.txt"))
		c.settled()
		w.close()
	}
	if _, err := os.Lstat(bob.dir + "/b.txt"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("browsing has downloaded a file: %v", err)
	}
}

// TestLockedLetterOnDesktop has ann lock a letter from the menu and edit it in LibreOffice. Bob sees that first.
func TestLockedLetterOnDesktop(t *testing.T) {
	p := newPanel(t)
	c, ann, bob := colleagues(t)
	documents := &writerTest{t: t, cluster: c, laptop: bob}
	documents.putDocument(ann, "letter.odt", "Dear Sir")
	ann.start(withLocks)
	bob.start(withLocks)
	c.settled()
	anns, bobs := newFileWindow(p, ann, "nautilus"), newFileWindow(p, bob, "nautilus")

	anns.open(ann.dir)
	letter := anns.shows("synced")[0].icon()
	anns.choose(letter, 1, "lock")
	bob.awaitListed("letter.odt", true)
	anns.close()
	writer := startDialogue(t, exec.Command(debiansPython, "testdata/writer.py", filepath.Join(c.root, "profile")))
	writer.say("open " + ann.dir + "/letter.odt")
	writer.say("save " + ann.dir + "/letter.odt")
	c.settled()

	bobs.open(bob.dir)
	bobs.shows("locked")
	bobs.picture("letter")
	bobs.openMenu(letter, "letter locked")
	bobs.close()

	writer.say("close " + ann.dir + "/letter.odt")
	anns.open(ann.dir)
	anns.shows("synced")
	anns.choose(letter, 1, "unlock")
	bob.awaitListed("letter.odt", false)
	anns.close()
	bobs.open(bob.dir)
	bobs.shows("synced")
	if text := documents.textsOf("letter.odt"); !strings.Contains(text, "Dear Sirdesktop") {
		t.Errorf("bob's letter lacks ann's edit: %s", text)
	}
}
