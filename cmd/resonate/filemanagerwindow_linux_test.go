package main

import (
	"bytes"
	"fmt"
	"image"
	"image/png"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"resonate/cmd/resonate/internal/filemanager"
)

// A fileWindow is a real file manager on the desktop of .ci/with-desktop, with the extension. Its pixels tell the
// emblems, and the mouse works its menus.
type fileWindow struct {
	*panel
	program string
	env     []string
	cmd     *exec.Cmd // nil while it is closed
	log     string
	pages   string // a file with the links that a browser was given
}

// fakeBrowser notes the link in the file that xdg-open gets.
const fakeBrowser = "#!/bin/sh\n{ cat \"$1\"; echo; } >>\"$0.log\"\n"

// newFileWindow installs the extension for the user of a daemon.
func newFileWindow(p *panel, d *daemon, program string) *fileWindow {
	home := filepath.Join(d.c.root, "desktop-of-"+d.name)
	w := &fileWindow{panel: p, program: program, log: home + "/log", pages: home + "/xdg-open.log"}
	exe, err := os.Executable()
	w.check(err)
	w.check(filemanager.Install(home, d.c.program(exe)))
	w.check(os.WriteFile(home+"/xdg-open", []byte(fakeBrowser), 0o755))
	w.env = append(d.environment(), "XDG_DATA_HOME="+home, "PATH="+home+":"+os.Getenv("PATH"), "GIO_USE_VFS=local",
		"DBUS_SESSION_BUS_ADDRESS="+os.Getenv("DBUS_SESSION_BUS_ADDRESS"))
	p.t.Cleanup(w.close)
	return w
}

func (w *fileWindow) picture(name string) {
	file := filepath.Join(os.Getenv("RESONATE_PICTURES"), w.program+"-"+strings.ReplaceAll(name, " ", "-")+".png")
	w.run("import", "-silent", "-window", "root", file)
}

// open starts the file manager in a directory.
func (w *fileWindow) open(dir string) {
	w.close()
	log, err := os.Create(w.log)
	w.check(err)
	defer log.Close()
	cmd := exec.Command(w.program, dir)
	cmd.Env, cmd.Stdout, cmd.Stderr = w.env, log, log
	w.check(cmd.Start())
	w.cmd = cmd
}

// close ends the file manager, and fails the test if the extension has raised an exception.
func (w *fileWindow) close() {
	if w.cmd == nil {
		return
	}
	_ = w.cmd.Process.Kill()
	_ = w.cmd.Wait()
	w.cmd = nil
	w.until("the window is closed", func() error {
		if list := w.windows(); len(list) > 0 {
			return fmt.Errorf("there are %v", list)
		}
		return nil
	})
	if log, _ := os.ReadFile(w.log); bytes.Contains(log, []byte("Traceback")) || w.t.Failed() {
		w.t.Errorf("the output of %s:\n%s", w.program, log)
	}
}

// emblemColours are those of cmd/resonate/internal/filemanager/emblems.
var emblemColours = map[uint32]string{0x1f8a4c: "synced", 0x2a78c8: "syncing", 0xc62828: "problem", 0xc96a00: "locked", 0x6b7683: "elsewhere"}

type seenEmblem struct {
	state  string
	area   image.Rectangle
	pixels int
}

// emblems returns those on the screen, in the order of reading.
func (w *fileWindow) emblems() (all []seenEmblem) {
	screen, err := png.Decode(bytes.NewReader(w.run("import", "-silent", "-window", "root", "-quality", "10", "png:-")))
	w.check(err)
	for y := range screen.Bounds().Dy() {
		for x := range screen.Bounds().Dx() {
			r, g, b, _ := screen.At(x, y).RGBA()
			state, pixel := emblemColours[r>>8<<16|g>>8<<8|b>>8], image.Rect(x, y, x+1, y+1)
			if state == "" {
				continue
			}
			i := slices.IndexFunc(all, func(e seenEmblem) bool { return e.state == state && pixel.In(e.area.Inset(-14)) })
			if i < 0 {
				i, all = len(all), append(all, seenEmblem{state: state})
			}
			all[i].area, all[i].pixels = all[i].area.Union(pixel), all[i].pixels+1
		}
	}
	all = slices.DeleteFunc(all, func(e seenEmblem) bool { return e.pixels < 20 })
	slices.SortFunc(all, func(a, b seenEmblem) int {
		if below := a.area.Min.Y - b.area.Min.Y; max(below, -below) > 40 {
			return below
		}
		return a.area.Min.X - b.area.Min.X
	})
	return all
}

// shows waits until the screen has exactly these emblems, and returns them.
func (w *fileWindow) shows(want ...string) (seen []seenEmblem) {
	w.t.Helper()
	w.until("the emblems", func() error {
		var got []string
		seen = w.emblems()
		for _, e := range seen {
			got = append(got, e.state)
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
	return seen
}

// windows returns the visible ones of the file manager, menus included.
func (w *fileWindow) windows() (all []image.Rectangle) {
	out, _ := exec.Command("xdotool", "search", "--onlyvisible", "--class", w.program, "getwindowgeometry", "--shell", "%@").Output()
	for rest := bytes.NewBuffer(out); ; {
		var id, x, y, width, height, screen int
		if _, err := fmt.Fscanf(rest, "WINDOW=%d\nX=%d\nY=%d\nWIDTH=%d\nHEIGHT=%d\nSCREEN=%d\n", &id, &x, &y, &width, &height, &screen); err != nil {
			return all
		}
		all = append(all, image.Rect(x, y, x+width, y+height))
	}
}

// icon returns a point in the icon of the emblem's file.
func (e seenEmblem) icon() image.Point { return e.area.Min.Add(image.Pt(-25, 20)) }

// openMenu right-clicks, takes a picture, and returns the place of the menu.
func (w *fileWindow) openMenu(at image.Point, picture string) (menu image.Rectangle) {
	w.t.Helper()
	w.run("xdotool", "mousemove", fmt.Sprint(at.X), fmt.Sprint(at.Y), "click", "3")
	w.until("the menu is open", func() error {
		all, before := w.windows(), menu
		i := slices.IndexFunc(all, func(r image.Rectangle) bool { return r.Dx() > 100 && r.Dx() < 500 })
		if i < 0 {
			return fmt.Errorf("the windows are %v", all)
		}
		if menu = all[i]; menu != before {
			return fmt.Errorf("it has moved to %v", menu)
		}
		return nil
	})
	w.run("xdotool", "mousemove", fmt.Sprint(menu.Min.X+60), fmt.Sprint(menu.Max.Y-60), "sleep", "0.3")
	if w.program == "nautilus" { // its menu may not fit on the screen, and then scrolls
		w.run("xdotool", "click", "--repeat", "8", "--delay", "50", "5", "sleep", "0.5")
	}
	w.picture(picture)
	return menu
}

// choose clicks one of resonate's entries, which are the last before "Properties". It counts them from 1, upwards.
func (w *fileWindow) choose(at image.Point, entry int, picture string) {
	w.t.Helper()
	menu, last, height := w.openMenu(at, picture), 39, 25
	if w.program == "nautilus" {
		last, height = 92, 32
	}
	w.click(menu.Min.X+60, menu.Max.Y-last-(entry-1)*height)
}

// opensPage waits until the browser was last sent to a place in a folder.
func (w *fileWindow) opensPage(d *daemon, place string) {
	w.t.Helper()
	want := "/" + url.PathEscape(d.dir) + "/" + place + "\">\n"
	w.until("the page opens", func() error {
		if got, _ := os.ReadFile(w.pages); !strings.HasSuffix(string(got), want) {
			return fmt.Errorf("the browser got %s, want %s", got, want)
		}
		return nil
	})
}
