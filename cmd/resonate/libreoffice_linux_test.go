package main

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// debiansPython is the one that has the module uno.
const debiansPython = "/usr/bin/python3"

// TestLibreOffice has documents open in Writer on a desktop while a laptop edits them, and then saves them. Writer
// closes a file while it saves, which takes longer for a large document. The laptop's edit is made live, or apart. Of
// those made apart, half arrive before the save, and half after it.
func TestLibreOffice(t *testing.T) {
	level.E2E(t)
	needsPrograms(t, "soffice", debiansPython)
	if exec.Command(debiansPython, "-c", "import uno").Run() != nil {
		level.Unable(t, "needs python3-uno")
	}
	t.Parallel()
	for size, paragraphs := range map[string]int{"small": 10, "large": 3000} {
		t.Run(size, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t)
			w := &writerTest{t: t, cluster: c, desktop: c.add("desktop"), paragraphs: paragraphs}
			w.laptop = c.add("laptop", w.desktop)
			w.desktop.start()
			w.laptop.start()
			w.writer = startDialogue(t, exec.Command(debiansPython, "testdata/writer.py", filepath.Join(c.root, "profile")))
			for _, way := range []string{"live", "live", "apart", "saved apart"} {
				w.round(way)
			}
			t.Logf("a save took %v on average", w.saving/time.Duration(w.documents))
		})
	}
}

type writerTest struct {
	*cluster
	t               *testing.T
	desktop, laptop *daemon
	writer          *dialogue
	paragraphs      int

	documents int
	saving    time.Duration
}

// round edits ten new documents on both machines.
func (w *writerTest) round(way string) {
	var names []string
	for range 10 {
		w.documents++
		names = append(names, fmt.Sprintf("letter%02d.odt", w.documents))
	}
	tell := func(verb, name string) { w.writer.say(verb + " " + filepath.Join(w.desktop.dir, name)) }
	for _, name := range names {
		w.putDocument(w.desktop, name, "first")
		tell("open", name)
	}
	if w.settled(); way != "live" {
		w.laptop.stop()
	}
	for _, name := range names {
		w.putDocument(w.laptop, name, "laptop")
	}
	if way == "apart" {
		w.laptop.start()
	}
	for _, name := range names {
		if way != "saved apart" {
			w.desktop.awaitInUse(name)
		}
		begun := time.Now()
		tell("save", name)
		w.saving += time.Since(begun)
	}
	if way == "saved apart" {
		w.laptop.start()
	}
	for _, name := range names {
		tell("close", name)
	}
	w.mustAgree()
	for _, name := range names {
		text := w.textsOf(name)
		for _, edit := range []string{"desktop", "laptop"} {
			if !strings.Contains(text, edit+"</text:p>") {
				safety.Errorf(w.t, "%s: the %s's edit of %s is in no file of the folder", way, edit, name)
			}
		}
	}
}

// putDocument saves a document that ends with a word, by way of a temporary file.
func (w *writerTest) putDocument(d *daemon, name, word string) {
	const mime = "application/vnd.oasis.opendocument.text"
	const space = `"urn:oasis:names:tc:opendocument:xmlns:`
	var text strings.Builder
	for i := range w.paragraphs {
		fmt.Fprintf(&text, "<text:p>Paragraph %d of %s.</text:p>", i, name)
	}
	var file bytes.Buffer
	archive := zip.NewWriter(&file)
	for _, part := range [][2]string{
		{"mimetype", mime},
		{"META-INF/manifest.xml", `<m:manifest xmlns:m=` + space + `manifest:1.0"><m:file-entry m:full-path="/" m:media-type="` + mime +
			`"/><m:file-entry m:full-path="content.xml" m:media-type="text/xml"/></m:manifest>`},
		{"content.xml", `<office:document-content xmlns:office=` + space + `office:1.0" xmlns:text=` + space + `text:1.0"><office:body>` +
			`<office:text>` + text.String() + `<text:p>` + word + `</text:p></office:text></office:body></office:document-content>`},
	} {
		out, err := archive.Create(part[0])
		w.check(err)
		_, err = io.WriteString(out, part[1])
		w.check(err)
	}
	w.check(archive.Close())
	temp := filepath.Join(w.root, "document.tmp")
	w.check(os.WriteFile(temp, file.Bytes(), 0o644))
	w.check(os.Rename(temp, filepath.Join(d.dir, name)))
}

// textsOf returns the XML of a document and of its conflict copies.
func (w *writerTest) textsOf(name string) string {
	files, err := filepath.Glob(filepath.Join(w.laptop.dir, strings.TrimSuffix(name, "odt")+"*"))
	w.check(err)
	var all strings.Builder
	for _, file := range files {
		archive, err := zip.OpenReader(file)
		w.check(err)
		content, err := archive.Open("content.xml")
		w.check(err)
		_, err = io.Copy(&all, content)
		w.check(err)
		w.check(archive.Close())
	}
	return all.String()
}

func (w *writerTest) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}
