//go:build linux || windows

package tray

import (
	"context"
	"runtime"
	"sync"

	"fyne.io/systray"

	"resonate/internal/ui/display"
	"resonate/internal/ui/traystate"
)

// Package systray binds the main goroutine to its thread, which only macOS needs, and which would slow all commands.
func init() { runtime.UnlockOSThread() }

// tooltipWidth is how many characters always fit into the 128 UTF-16 units of Windows.
const tooltipWidth = 63

// An icon is the item in the panel. Its menu has a fixed number of slots, which are shown or hidden: in package
// systray, removing an item races with a click on it.
type icon struct {
	close    func()
	state    traystate.State
	sections [len(sectionSizes)][]*slot
}

type slot struct {
	item *systray.MenuItem

	mu    sync.Mutex
	entry entry // the zero value is hidden
}

// openIcon shows the icon, and reports clicks on its menu until ctx is done.
func openIcon(ctx context.Context, parts *sync.WaitGroup, clicked func(action)) (*icon, error) {
	end, err := startIcon()
	if err != nil {
		return nil, err
	}
	ic := &icon{close: end}
	for i, size := range sectionSizes {
		if i > 0 {
			systray.AddSeparator()
		}
		for range size {
			s := &slot{item: systray.AddMenuItem("", "")}
			s.item.Hide()
			ic.sections[i] = append(ic.sections[i], s)
			parts.Go(func() { s.listen(ctx, clicked) })
		}
	}
	ic.show(traystate.View{State: traystate.Working, Heading: "Loading…"})
	return ic, nil
}

func (ic *icon) show(v traystate.View) {
	for i, entries := range menuOf(v) {
		for j, s := range ic.sections[i] {
			if j < len(entries) {
				s.set(entries[j])
			} else {
				s.set(entry{})
			}
		}
	}
	if v.State != ic.state {
		ic.state = v.State
		systray.SetIcon(iconFile(pictureOf(v.State)))
	}
	systray.SetTooltip(display.Truncate(escapeTooltip.Replace("resonate: "+v.Heading), tooltipWidth))
}

func (s *slot) set(e entry) {
	s.mu.Lock()
	before := s.entry
	s.entry = e
	s.mu.Unlock()
	switch e.text {
	case before.text:
	case "":
		s.item.Hide()
	default:
		s.item.SetTitle(escapeEntry(e.text))
		if e.do == nil { // only the heading, whose slot has no other use
			s.item.Disable()
		}
		s.item.Show()
	}
}

func (s *slot) listen(ctx context.Context, clicked func(action)) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.item.ClickedCh:
		}
		s.mu.Lock()
		do := s.entry.do
		s.mu.Unlock()
		if do != nil {
			clicked(*do)
		}
	}
}
