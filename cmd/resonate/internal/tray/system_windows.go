package tray

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"time"

	"fyne.io/systray"
	"golang.org/x/sys/windows"

	"resonate/internal/ui/notify"
)

var escapeTooltip = strings.NewReplacer()

// escapeEntry escapes a text for a menu, where an ampersand marks an access key.
func escapeEntry(text string) string { return strings.ReplaceAll(text, "&", "&&") }

// Check returns why this process cannot show a tray, or nil.
func Check(func(string) string) error { return nil }

// An eventSession is a login session. Its tray waits for a named event, which the next one sets.
type eventSession struct{ takenOver, closed windows.Handle }

func claimSession(_ context.Context, _ Options, name string) (session, error) {
	var s eventSession
	var err error
	s.takenOver, err = windows.CreateEvent(nil, 0, 0, windows.StringToUTF16Ptr(`Local\`+name))
	if errors.Is(err, windows.ERROR_ALREADY_EXISTS) { // this releases one waiter, and resets the event
		err = windows.SetEvent(s.takenOver)
	}
	if err == nil {
		s.closed, err = windows.CreateEvent(nil, 1, 0, nil)
	}
	if err != nil {
		return nil, fmt.Errorf("claim the tray of this session: %w", err)
	}
	return s, nil
}

func (s eventSession) listen(func(action)) {
	_, _ = windows.WaitForMultipleObjects([]windows.Handle{s.takenOver, s.closed}, false, windows.INFINITE) // any result ends the tray
}

// notify does nothing: there are no notifications on Windows.
func (eventSession) notify(context.Context, notify.Message) (uint32, error) { return 0, nil }

// close leaves the handles to the end of the process, because listen may still use them.
func (s eventSession) close() { _ = windows.SetEvent(s.closed) }

// taskbarTime is how long the taskbar may take to accept the icon. Package systray only logs a failure.
const taskbarTime = 30 * time.Second

// startIcon runs the icon's window in a thread of its own. Package systray adds the icon again when Explorer restarts.
func startIcon() (end func(), err error) {
	ready := make(chan struct{})
	var window sync.WaitGroup
	window.Go(func() {
		runtime.LockOSThread()
		systray.Run(func() { close(ready) }, nil)
	})
	end = func() {
		systray.Quit()
		window.Wait()
	}
	select {
	case <-ready:
		return end, nil
	case <-time.After(taskbarTime):
		return nil, errors.New("show the tray: the taskbar does not accept the icon; run it on a desktop")
	}
}

// iconFile wraps a PNG into an ICO file with one image.
func iconFile(png []byte) []byte {
	const headerSize = 22
	file := []byte{0, 0, 1, 0, 1, 0, pictureSize, pictureSize, 0, 0, 1, 0, 32, 0}
	file = binary.LittleEndian.AppendUint32(file, uint32(len(png)))
	return append(binary.LittleEndian.AppendUint32(file, headerSize), png...)
}

// openFolder opens a path in Explorer. The verb never runs a program.
func openFolder(_ context.Context, path string) error {
	runtime.LockOSThread() // ShellExecute may use COM, which is set up for each thread
	defer runtime.UnlockOSThread()
	if windows.CoInitializeEx(0, windows.COINIT_APARTMENTTHREADED|windows.COINIT_DISABLE_OLE1DDE) == nil {
		defer windows.CoUninitialize()
	}
	name, err := windows.UTF16PtrFromString(path)
	if err == nil {
		err = windows.ShellExecute(0, windows.StringToUTF16Ptr("explore"), name, nil, nil, windows.SW_SHOWNORMAL)
	}
	if err != nil {
		return fmt.Errorf("open %s: %w", path, err)
	}
	return nil
}
