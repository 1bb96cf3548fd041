package tray

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"

	"fyne.io/systray"

	"resonate/internal/ui/failure"
	"resonate/internal/ui/notify"
	"resonate/internal/ui/traystate"
	"resonate/pkg/sys/sessionbus"
)

// Some panels take a tooltip for markup, and others would show its escapes. These characters only look alike.
var escapeTooltip = strings.NewReplacer("<", "‹", ">", "›", "&", "＆")

var accessKey = regexp.MustCompile(`_[^_]`)

// isGnomeShell is false for Budgie and GNOME Flashback, which also call themselves GNOME, but have other panels.
func isGnomeShell() bool {
	desktop := os.Getenv("XDG_CURRENT_DESKTOP")
	return strings.Contains(desktop, "GNOME") && !strings.Contains(desktop, "Budgie") && !strings.Contains(desktop, "Flashback")
}

// escapeEntry escapes a text for a menu, where an underscore marks an access key. GNOME's AppIndicator extension
// removes only the first such mark, and shows all other underscores.
func escapeEntry(text string) string {
	if !isGnomeShell() {
		return strings.ReplaceAll(text, "_", "__")
	}
	if at := accessKey.FindStringIndex(text); at != nil {
		return text[:at[0]] + "_" + text[at[0]:]
	}
	return text
}

// Check returns why this process cannot show a tray, or nil.
func Check(env func(string) string) error {
	if env(sessionbus.Variable) == "" {
		return failure.New("show the tray", errors.New("there is no desktop session: "+sessionbus.Variable+" is not set"),
			"run it on a desktop; elsewhere, use resonate status -all")
	}
	return nil
}

// panelName is held on the bus by a panel that shows icons.
const panelName = "org.kde.StatusNotifierWatcher"

// A busSession is a desktop with a session bus.
type busSession struct {
	bus    *sessionbus.Bus
	places sync.Map // by the ID of an open notification
}

func claimSession(ctx context.Context, o Options, name string) (session, error) {
	if err := Check(o.Env); err != nil {
		return nil, err
	}
	bus, err := sessionbus.Dial(ctx, o.Env(sessionbus.Variable))
	if err != nil {
		return nil, err
	}
	if err := bus.Claim(name); err != nil {
		bus.Close()
		return nil, err
	}
	if !bus.IsHeld(ctx, panelName) {
		o.Warn("no panel shows status icons; the icon appears when one does. GNOME needs the AppIndicator extension for that")
	}
	return &busSession{bus: bus}, nil
}

func (s *busSession) listen(clicked func(action)) {
	s.bus.Listen(func(e sessionbus.Ending) {
		if place, ours := s.places.LoadAndDelete(e.ID); ours && e.Clicked {
			a := openPage(place.(string))
			a.token = e.Token
			clicked(a)
		}
	})
}

func (s *busSession) notify(ctx context.Context, m notify.Message) (uint32, error) {
	id, err := s.bus.Notify(ctx, sessionbus.Notification{Title: m.Title, Text: m.Text, Replaces: m.Replaces, Clickable: m.Place != ""})
	if err == nil && m.Place != "" {
		s.places.Store(id, m.Place)
	}
	return id, err
}

func (s *busSession) close() { s.bus.Close() }

// startIcon exports the icon on the bus. Package systray registers it with each panel that starts.
func startIcon() (end func(), err error) {
	systray.SetTitle("resonate") // also its ID, by which a panel remembers its place
	systray.SetIcon(pictureOf(traystate.Working))
	start, end := systray.RunWithExternalLoop(nil, nil)
	start()
	return end, nil
}

func iconFile(png []byte) []byte { return png }

// openFolder opens an absolute path in the file manager.
func openFolder(ctx context.Context, path string) error {
	if err := runApart(ctx, exec.Command("xdg-open", path)); err != nil {
		return fmt.Errorf("open %s: %w", path, err)
	}
	return nil
}
