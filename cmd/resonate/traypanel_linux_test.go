package main

import (
	"bytes"
	"fmt"
	"image"
	"image/png"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/godbus/dbus/v5"
)

// A panel is the one of .ci/with-desktop. Its pixels tell the state of the icon, and the mouse works its menu.
type panel struct {
	t   *testing.T
	bus *dbus.Conn

	mu       sync.Mutex
	notified []string // the title and the text of each notification
}

func newPanel(t *testing.T) *panel {
	if os.Getenv("RESONATE_TEST_DESKTOP") == "" {
		t.Skip("needs a desktop: run .ci/full desktop")
	}
	p := &panel{t: t}
	connect := func() *dbus.Conn {
		conn, err := dbus.ConnectSessionBus()
		p.check(err)
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	p.bus = connect()
	monitor, calls := connect(), make(chan *dbus.Message, 100)
	p.check(monitor.BusObject().Call("org.freedesktop.DBus.Monitoring.BecomeMonitor", 0, []string{"member=Notify"}, uint32(0)).Err)
	monitor.Eavesdrop(calls)
	go func() {
		for m := range calls { // until the connection is closed
			if len(m.Body) == 8 {
				p.mu.Lock()
				p.notified = append(p.notified, fmt.Sprint(m.Body[3], " | ", m.Body[4]))
				p.mu.Unlock()
			}
		}
	}()
	return p
}

func (p *panel) check(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *panel) run(args ...string) []byte {
	p.t.Helper()
	out, err := exec.Command(args[0], args[1:]...).Output()
	if err != nil {
		p.t.Fatalf("%q: %v", args, err)
	}
	return out
}

// until asks less often than eventually does, because most conditions start a process.
func (p *panel) until(what string, condition func() error) {
	p.t.Helper()
	end := time.Now().Add(time.Minute)
	for err := condition(); err != nil; err = condition() {
		if time.Now().After(end) {
			p.picture("failed")
			p.t.Fatalf("%s: not after a minute: %v", what, err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func (p *panel) picture(name string) {
	p.run("import", "-silent", "-window", "root", filepath.Join(os.Getenv("RESONATE_PICTURES"), "tray-"+strings.ReplaceAll(name, " ", "-")+".png"))
}

// look returns the state that the icon shows, or "none", and whether the panel is dark.
func (p *panel) look() (state string, dark bool) {
	seen, err := png.Decode(bytes.NewReader(p.run("import", "-silent", "-window", "root", "-crop", "64x32+0+0", "+repage", "png:-")))
	p.check(err)
	covered := func(colour int) (area image.Rectangle) {
		for i := range 32 * 32 {
			r, g, b, _ := seen.At(i%32, i/32).RGBA()
			if int(r>>8<<16|g>>8<<8|b>>8) == colour {
				area = area.Union(image.Rect(i%32, i/32, i%32+1, i/32+1))
			}
		}
		return area
	}
	background, _, _, _ := seen.At(60, 16).RGBA()
	dark = background < 0x8000
	for state, colour := range map[string]int{"in sync": 0x2e8f4a, "working": 0x2f80d4, "only here": 0xc26a00, "needs you": 0xe8483f, "paused": 0x868686} {
		area := covered(colour)
		if area.Dy() < 12 {
			continue
		}
		if top, _, _, _ := seen.At((area.Min.X+area.Max.X)/2, area.Min.Y+1).RGBA(); state == "paused" && top>>8 == 0x86 {
			return "idle", dark // a ring has no gap
		}
		return state, dark
	}
	return "none", dark
}

func (p *panel) awaitIcon(want string, wantDark bool) {
	p.t.Helper()
	p.until("the icon is "+want, func() error {
		if got, dark := p.look(); got != want || dark != wantDark {
			return fmt.Errorf("it is %s, and the panel's darkness %v; the menu has %q", got, dark, p.menu())
		}
		return nil
	})
}

// shows waits for a state and its tooltip, and takes a picture of it on a light and a dark panel.
func (p *panel) shows(state, heading string) {
	p.t.Helper()
	p.until("the tooltip", func() error {
		if tip, err := p.item("").GetProperty("org.kde.StatusNotifierItem.ToolTip"); err != nil || tip.Value().([]any)[2] != "resonate: "+heading {
			return fmt.Errorf("it is %v (%v), want %q; the menu has %q", tip, err, heading, p.menu())
		}
		return nil
	})
	for _, dark := range []bool{true, false} {
		p.run("xfconf-query", "-c", "xfce4-panel", "-p", "/panels/dark-mode", "-s", fmt.Sprint(dark))
		p.awaitIcon(state, dark)
		p.picture(state + map[bool]string{true: " dark", false: " light"}[dark])
	}
}

// item returns an object of the icon that the panel has registered last.
func (p *panel) item(below string) dbus.BusObject {
	var items []string
	watcher := p.bus.Object("org.kde.StatusNotifierWatcher", "/StatusNotifierWatcher")
	_ = watcher.StoreProperty("org.kde.StatusNotifierWatcher.RegisteredStatusNotifierItems", &items) // calls then fail
	owner := "local.none"
	if len(items) > 0 {
		owner, _, _ = strings.Cut(items[len(items)-1], "/")
	}
	return p.bus.Object(owner, dbus.ObjectPath("/StatusNotifierItem"+below))
}

// menu returns the labels of the visible entries.
func (p *panel) menu() (labels []string) {
	var revision uint32
	var top struct {
		ID         int32
		Properties map[string]dbus.Variant
		Entries    []dbus.Variant
	}
	_ = p.item("/menu").Call("com.canonical.dbusmenu.GetLayout", 0, int32(0), int32(1), []string{}).Store(&revision, &top) // else it has none
	for _, e := range top.Entries {
		properties := e.Value().([]any)[1].(map[string]dbus.Variant)
		if label, ok := properties["label"].Value().(string); ok && properties["visible"].Value() != false {
			labels = append(labels, label)
		}
	}
	return labels
}

// window waits for a visible window of a class below the panel, and returns its place.
func (p *panel) window(class string) (place image.Rectangle) {
	p.t.Helper()
	p.until("a window of "+class, func() error {
		out, _ := exec.Command("xdotool", "search", "--onlyvisible", "--class", class, "getwindowgeometry", "--shell", "%@").Output()
		for rest := bytes.NewBuffer(out); ; {
			var id, x, y, width, height, screen int
			if _, err := fmt.Fscanf(rest, "WINDOW=%d\nX=%d\nY=%d\nWIDTH=%d\nHEIGHT=%d\nSCREEN=%d\n", &id, &x, &y, &width, &height, &screen); err != nil {
				return fmt.Errorf("there are only: %s", out)
			}
			if place = image.Rect(x, y, x+width, y+height); height > 40 {
				return nil
			}
		}
	})
	return place
}

func (p *panel) click(x, y int) {
	p.pointAt(x, y)
	p.run("xdotool", "click", "1")
}

func (p *panel) pointAt(x, y int) {
	// GTK takes a release soon after a menu has opened for the end of the click that has opened it.
	p.run("xdotool", "mousemove", fmt.Sprint(x+1), fmt.Sprint(y), "sleep", "0.6", "mousemove", fmt.Sprint(x), fmt.Sprint(y))
}

// choose clicks the entry of the menu that begins with a text.
func (p *panel) choose(text string) {
	p.t.Helper()
	var labels []string
	var row int
	p.until("the menu has "+text, func() error {
		labels = p.menu()
		if row = slices.IndexFunc(labels, func(l string) bool { return strings.HasPrefix(l, text) }); row < 0 {
			return fmt.Errorf("it has %q", labels)
		}
		return nil
	})
	p.click(16, 16)
	var at image.Point
	p.until("the menu keeps its size", func() error { // a new panel may still be loading the entries
		menu := p.window("wrapper")
		p.picture("menu " + strings.Fields(text)[0])
		at = menu.Min.Add(image.Pt(40, menu.Dy()*(2*row+1)/(2*len(labels))))
		if p.pointAt(at.X, at.Y); p.window("wrapper") != menu {
			return fmt.Errorf("it was at %v", menu)
		}
		return nil
	})
	p.run("xdotool", "click", "1")
}

// notifies waits for a notification, wants it to be the only one since the last call, and clicks it.
func (p *panel) notifies(picture, want string) {
	p.t.Helper()
	var got []string
	p.until("a notification", func() error {
		p.mu.Lock()
		defer p.mu.Unlock()
		if got, p.notified = p.notified, nil; len(got) == 0 {
			return fmt.Errorf("there is none, want %q; the menu has %q", want, p.menu())
		}
		return nil
	})
	if len(got) != 1 || got[0] != want {
		p.t.Errorf("got the notifications %q, want only %q", got, want)
	}
	bubble := p.window("xfce4-notifyd")
	p.picture("notification " + picture)
	p.click(bubble.Max.X-50, bubble.Max.Y-30) // Xfce shows the action as a button
}
