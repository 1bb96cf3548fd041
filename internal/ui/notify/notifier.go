// Package notify decides when a desktop notification is shown: once for each condition, and one for many.
//
// While a tray runs, it shows the notifications, because it can open a browser in the user's session. Otherwise the
// daemons do, through Watch.
package notify

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"resonate/internal/ui/traystate"
	"resonate/pkg/fs/private"
	"resonate/pkg/sys/sessionbus"
)

const (
	// GatherTime is how long a caller waits between Note and Notify, for the news of other folders.
	GatherTime = 2 * time.Second
	// mergeTime is how long a notification is replaced by one with further news, instead of staying beside that.
	mergeTime = 30 * time.Second
	// restartTime is how long a daemon that has started may take to find the conditions that it has reported before.
	restartTime = time.Minute
	// maxLines is how many notices a notification names.
	maxLines = 4
)

// A Message is a notification.
type Message struct {
	Title, Text string
	Place       string // on the page
	Replaces    uint32 // the ID of an earlier one, or 0
}

// A Notifier follows the news of a user's folders. It is safe for concurrent use.
type Notifier struct {
	dir  string
	link sessionbus.Link // of Watch

	mu      sync.Mutex
	current map[string]traystate.Alerts   // by folder
	earlier map[string][]traystate.Notice // those of a previous daemon that the current one has not reported yet
	fresh   []traystate.Notice            // not shown yet
	shown   []traystate.Notice            // in the last message
	shownID uint32
	shownAt time.Time
}

// NewNotifier returns a Notifier that records in a state directory which unique notices were shown. With "" it does
// not.
func NewNotifier(dir string) *Notifier {
	return &Notifier{dir: dir, current: map[string]traystate.Alerts{}, earlier: map[string][]traystate.Notice{}}
}

// TrayName returns the name that the tray of the same state directory holds on the session bus.
func (t *Notifier) TrayName() string { return "local.resonate.Tray.x" + digest(t.dir) }

func digest(text string) string { return fmt.Sprintf("%.12x", sha256.Sum256([]byte(text))) }

// Note takes the news of a folder, and reports whether there is something to tell. What a folder has at its first call
// counts as shown, except unique notices: an offer arrives when a machine starts, and maybe before its tray.
func (t *Notifier) Note(folder string, news traystate.Alerts, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	before, seen := t.current[folder]
	if !news.Started.Equal(before.Started) {
		t.earlier[folder] = append(t.earlier[folder], before.Notices...)
	}
	if now.Sub(news.Started) >= restartTime {
		delete(t.earlier, folder)
	}
	for _, n := range news.Notices {
		old, known := t.find(n.Key)
		isNew := !known && index(t.earlier[folder], n.Key) < 0
		if n.Conflicts -= old.Conflicts; (isNew || n.Conflicts > 0) && (seen || n.Unique && t.dir != "") {
			t.fresh = merge(t.fresh, n)
		}
	}
	t.current[folder] = news
	t.earlier[folder] = slices.DeleteFunc(t.earlier[folder], func(n traystate.Notice) bool { return index(news.Notices, n.Key) >= 0 })
	return len(t.fresh) > 0
}

func index(list []traystate.Notice, key string) int {
	return slices.IndexFunc(list, func(n traystate.Notice) bool { return n.Key == key })
}

// find returns the current notice with a key, in any folder.
func (t *Notifier) find(key string) (traystate.Notice, bool) {
	for _, news := range t.current {
		if i := index(news.Notices, key); i >= 0 {
			return news.Notices[i], true
		}
	}
	return traystate.Notice{}, false
}

func merge(list []traystate.Notice, n traystate.Notice) []traystate.Notice {
	if i := index(list, n.Key); i >= 0 {
		list[i].Conflicts += n.Conflicts
		return list
	}
	return append(list, n)
}

// drop forgets what is to be shown, because another process shows it.
func (t *Notifier) drop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.fresh = nil
}

// Notify calls show with one message for all that is new, if anything is. show returns the ID of the notification.
func (t *Notifier) Notify(now time.Time, show func(Message) (uint32, error)) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	fresh := slices.DeleteFunc(t.fresh, func(n traystate.Notice) bool { return t.isOver(n) || t.wasShown(n) })
	if t.fresh = nil; len(fresh) == 0 {
		return nil
	}
	all := slices.DeleteFunc(t.shown, t.isOver)
	if len(all) == 0 || now.Sub(t.shownAt) >= mergeTime {
		all, t.shownID = nil, 0
	}
	for _, n := range fresh {
		all = merge(all, n)
	}
	m := messageOf(all)
	m.Replaces = t.shownID
	id, err := show(m)
	if t.shown = nil; err != nil {
		return err
	}
	t.shown, t.shownID, t.shownAt = all, id, now
	for _, n := range fresh {
		if path := t.recordOf(n); path != "" && private.MkdirAll(filepath.Dir(path)) == nil {
			_ = os.WriteFile(path, nil, 0o600) // otherwise it is shown again at the next start
		}
	}
	return nil
}

func (t *Notifier) isOver(n traystate.Notice) bool {
	_, lasts := t.find(n.Key)
	return !lasts
}

// recordOf returns the empty file that exists once a notice was shown, or "" if it has none.
func (t *Notifier) recordOf(n traystate.Notice) string {
	if !n.Unique || t.dir == "" {
		return ""
	}
	return filepath.Join(t.dir, "notified", digest(n.Key))
}

func (t *Notifier) wasShown(n traystate.Notice) bool {
	_, err := os.Stat(t.recordOf(n))
	return err == nil
}

func messageOf(all []traystate.Notice) Message {
	if len(all) == 1 {
		return Message{Title: all[0].Headline(), Text: all[0].Text, Place: all[0].Place}
	}
	var lines []string
	for _, n := range all[:min(len(all), maxLines)] {
		lines = append(lines, n.Headline())
	}
	if more := len(all) - len(lines); more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", more))
	}
	place := all[0].Place
	if slices.ContainsFunc(all, func(n traystate.Notice) bool { return n.Place != place }) {
		place = ""
	}
	return Message{Title: fmt.Sprintf("%d things need your attention", len(all)), Text: strings.Join(lines, "\n"), Place: cmp.Or(place, traystate.Overview)}
}
