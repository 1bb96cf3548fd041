//go:build browser

package web_test

import (
	"bytes"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"resonate/internal/test/level"
)

// namesakes are two machines of one host name, each of which calls the other pc-2. The page is that of here.
type namesakes struct {
	*page
	here, there *machine
}

// startNamesakes returns nil in the run that only waits for the isolated one.
func startNamesakes(t *testing.T) *namesakes {
	if need(t, "chromium"); !isolated(t) {
		return nil
	}
	program, root := build(t), homes(t)
	n := &namesakes{here: startMachine(t, program, "pc", root+"/ann"), there: startMachine(t, program, "pc", root+"/ben")}
	n.page = openPage(t, n.here.link, false)
	return n
}

// share has there share a folder with here.
func (n *namesakes) share(folder string, flags ...string) {
	n.t.Helper()
	n.there.run("start", n.there.home+"/"+folder)
	invitation := n.there.run(append([]string{"invite", "-dir", n.there.home + "/" + folder}, flags...)...)
	words := regexp.MustCompile(`resonate join (\S+) (\S+)`).FindStringSubmatch(invitation)
	if words == nil {
		n.t.Fatalf("invite prints %q", invitation)
	}
	if got := n.here.run("join", words[1], words[2], "-dir", n.here.home+"/"+folder, "-no-daemon"); !strings.Contains(got, "joined pc-2\n") {
		n.t.Errorf("join prints %q, want the name pc-2", got)
	}
	n.here.run("start", n.here.home+"/"+folder)
	n.here.run("wait", "-dir", n.here.home+"/"+folder)
}

// omits checks that a part of the page has none of some texts now.
func (p *page) omits(selector string, texts ...string) {
	p.t.Helper()
	for _, text := range texts {
		if got := p.text(selector); strings.Contains(got, text) {
			p.t.Errorf("%s shows %q: %q", selector, text, got)
		}
	}
}

// finds waits until an expression is true.
func (p *page) finds(what, expression string) {
	p.t.Helper()
	until(p.t, what, func() error {
		if !evaluate[bool](p, "!!("+expression+")") {
			return fmt.Errorf("the page is %q", p.text("body"))
		}
		return nil
	})
}

// gradient returns a PNG that fades to a colour.
func gradient(t *testing.T, to color.RGBA) string {
	picture := image.NewRGBA(image.Rect(0, 0, 640, 480))
	for y := range 480 {
		for x := range 640 {
			fade := func(c uint8) uint8 { return uint8(255 - (255-int(c))*(x+y)/1120) }
			picture.SetRGBA(x, y, color.RGBA{fade(to.R), fade(to.G), fade(to.B), 255})
		}
	}
	var b bytes.Buffer
	must(t, png.Encode(&b, picture))
	return b.String()
}

func drawing(colour string) string {
	return `<svg xmlns="http://www.w3.org/2000/svg" width="90" height="90"><script>top.thrown.push("a drawing has run")</script>` +
		`<circle cx="45" cy="45" r="40" fill="` + colour + `"/></svg>` + "\n"
}

// TestNamesakes compares and downloads the sides of conflicts, and finds each machine named as the user knows it.
func TestNamesakes(t *testing.T) {
	level.E2E(t)
	n := startNamesakes(t)
	if n == nil {
		return
	}
	sides := map[string][2]string{
		"beach.png":  {gradient(t, color.RGBA{R: 200, G: 60}), gradient(t, color.RGBA{G: 90, B: 200})},
		"logo.svg":   {drawing("red"), drawing("blue")},
		"offer.odt":  {"PK\x00mine", "PK\x00theirs"},
		"index.html": {"<script>thrown.push('a page has run')</script>\n", "<img src=x onerror='thrown.push(1)'>\n"},
	}
	for name := range sides {
		n.there.write("Photos/"+name, "first\n")
	}
	n.there.write("Photos/trips/list.txt", "one\n")
	n.share("Photos")
	n.there.stop("Photos")
	for name, texts := range sides {
		n.here.write("Photos/"+name, texts[0])
		n.there.write("Photos/"+name, texts[1])
	}
	n.onlyHere()
	n.there.run("start", n.there.home+"/Photos")
	n.sees("#problems", "4 unresolved conflicts")
	n.press("Resolve")
	n.sees(".heads", "pc-2")

	t.Log("both sides can be seen and downloaded")
	machines := [2]string{"this machine", "pc-2"}
	n.downloadsTo(n.here.home + "/Downloads")
	for name, texts := range sides {
		n.press("Compare " + name)
		switch filepath.Ext(name) {
		case ".png", ".svg":
			n.finds("two pictures side by side", `(([a, b]) => b && a.top === b.top && a.right <= b.left)(
				[...document.querySelectorAll("dialog img")].filter(i => i.naturalWidth).map(i => i.getBoundingClientRect()))`)
			n.look("compare-" + name)
			if name == "logo.svg" && !evaluate[bool](n.page, `[...document.querySelectorAll("dialog img")].every(i => new URL(i.src).origin === "null")`) {
				t.Error("a drawing has the page's origin")
			}
		case ".odt":
			n.sees("dialog", "Download it to open it")
		default:
			n.sees("dialog", "<script>")
			n.finds("the focus is in the dialog", `document.activeElement.closest("dialog")`)
		}
		copies, _ := filepath.Glob(n.here.home + "/Photos/" + strings.TrimSuffix(name, filepath.Ext(name)) + ".conflict-*") // the pattern is valid
		files := [2]string{name, filepath.Base(copies[0])}
		if n.here.read("Photos/"+name) != texts[0] {
			files[0], files[1] = files[1], files[0]
		}
		for i, machine := range machines {
			n.press("Download the version from " + machine)
			n.here.has("Downloads/"+files[i], texts[i])
		}
		evaluate[bool](n.page, `document.querySelector("dialog").close(), true`)
		n.lacks("dialog")
	}
	holder := func(name string) int { return slices.Index(new(sides[name])[:], n.here.read("Photos/"+name)) } // of the name
	loser := 1 - holder("beach.png")
	n.press("Keep both versions of beach.png")
	n.there.has("Photos/beach-"+[]string{"pc", "pc-2"}[loser]+".png", sides["beach.png"][loser])
	n.press("Keep offer.odt from " + machines[holder("offer.odt")])
	n.sees(".badge", "2")
	n.press("Files", "History of offer.odt")
	n.sees("#tab", "A discarded conflict copy")

	n.navigate()
	n.deletions()
	n.rules()
	for _, command := range []string{"status", "peers", "conflicts", "history", "audit", "cluster"} {
		if got := n.here.run(command, "-dir", n.here.home+"/Photos"); strings.Contains(got, "pc:") {
			t.Errorf("%s names a node:\n%s", command, got)
		}
	}
}

func (n *namesakes) onlyHere() {
	n.t.Log("all work that is only here can be listed")
	for i := range 12 {
		n.here.write(fmt.Sprintf("Photos/new/%02d.txt", i), fmt.Sprint(i))
	}
	n.sees("#whereabouts", "16 changes are only on this machine")
	n.press("Show all")
	n.finds("all changes", `document.querySelectorAll("dialog .path").length === 16`)
	n.press("Close")
}

func (n *namesakes) navigate() {
	n.t.Log("Back brings back a search, and the focus stays in the page")
	n.press("Files")
	n.enter("Search the whole folder", "trip")
	n.sees("#tab", "1 match")
	n.press("trips")
	n.sees("#tab", "list.txt")
	n.finds("the focus is in the section", `document.activeElement.closest("#tab")`)
	evaluate[bool](n.page, "history.back(), true")
	n.sees("#tab", "1 match")
}

func (n *namesakes) deletions() {
	n.t.Log("a deleted file is offered only while a machine with its last version is on")
	n.there.write("Photos/trips/list.txt", "one\ntwo\n")
	n.here.has("Photos/trips/list.txt", "one\ntwo\n")
	n.here.run("wait", "-dir", n.here.home+"/Photos")
	must(n.t, os.Remove(n.here.home+"/Photos/trips/list.txt"))
	n.press("Activity")
	n.finds("Undo", `target("Undo the deletion of trips/list.txt")`)
	n.there.stop("Photos")
	n.finds("no Undo", `target("History of trips/list.txt") && !target("Undo the deletion of trips/list.txt")`)
	n.press("History")
	n.sees("#tab", "Unavailable")
	n.there.run("start", n.there.home+"/Photos")
	n.press("Restore trips/list.txt")
	n.there.has("Photos/trips/list.txt", "one\ntwo\n")
	n.press("Files", "trips", "History of list.txt")
	n.sees("#tab", "kept on pc-2")
}

func (n *namesakes) rules() {
	n.t.Log("own patterns keep their comments, and shared ones are checked too")
	n.press("Settings", "Ignore rules")
	n.enter("On this machine only", "# too large\r*.raw\r")
	n.press("Save the rules")
	n.sees("#notice", "Saved the ignore rules")
	n.press("Log")
	n.lacks("#preview")
	n.press("Ignore rules")
	n.finds("the comment", `target("On this machine only")?.value === "# too large\n*.raw\n"`)
	n.enter("On all machines", "[abc")
	n.press("Save the rules")
	n.sees("#tab", "cannot match any path")
	n.here.has("Photos/.resonateignore", "")
}

// TestGuestsPage checks that a guest is told what it is, is offered nothing that it cannot do, and hears of the end.
func TestGuestsPage(t *testing.T) {
	level.E2E(t)
	n := startNamesakes(t)
	if n == nil {
		return
	}
	for _, name := range []string{"Music", "Photos"} {
		n.there.write(name+"/readme", name)
	}
	n.here.write("Mine/readme", "mine")
	n.here.run("start", n.here.home+"/Mine")
	n.share("Photos", "-read-only")
	n.sees("#folders", "read-only: this machine is a guest · shared by pc-2")
	n.finds("only its own folder can be shared", `target("Share Mine") && !target("Share Photos")`)

	t.Log("it cannot offer its own folder to the owner")
	n.press("Share Mine")
	n.sees("dialog", "Create an invitation")
	n.omits("dialog", "already paired")
	n.press("Close", "pc-2")
	n.sees("main", "Folders that it has")
	n.sees("main", "Only a full member of a folder can remove a machine")
	n.omits("main", "Offer all folders", "Remove…")
	if got, err := n.here.command("offer", "pc-2", "-dir", n.here.home+"/Mine").CombinedOutput(); err == nil || !bytes.Contains(got, []byte("only its guest")) {
		t.Errorf("offer: got %q, %v; want a refusal", got, err)
	}

	t.Log("it is offered no store and no shared rules")
	n.press("Photos", "Settings", "Ignore rules")
	n.sees("#tab", "shared with you read-only. Change these on another machine")
	n.omits(".views", "Store")

	t.Log("a read-only offer says so, and has no direction")
	n.there.run("start", n.there.home+"/Music")
	n.there.run("offer", "pc-2", "-dir", n.there.home+"/Music")
	n.press("resonate", "Accept Music")
	n.sees("dialog", "pc-2 shares it read-only")
	n.omits("dialog", "Direction", "change all files")
	n.press("Accept the folder")
	n.sees("#notice", "This machine is a guest")
	n.here.has("Music/readme", "Music")

	t.Log("it hears that the owner has removed a folder")
	n.there.run("remove", n.there.home+"/Photos", "-yes")
	n.sees("#folders", "Sharing has ended")
	n.sees("#machines li:nth-child(2)", "In sync")
	n.omits("main", "Cannot reach", "pc:")
	n.look("sharing-ended")
	if got, _ := n.here.command("status", n.here.home+"/Photos").CombinedOutput(); !bytes.Contains(got, []byte("sharing has ended")) {
		t.Errorf("status: got %q", got)
	}
	n.press("Photos", "Settings", "Remove…", "Remove the folder")
	n.sees("#notice", "Removed Photos")
	n.omits("#notice", "could not be notified")
	n.here.has("Photos/readme", "Photos")
}
