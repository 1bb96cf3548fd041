package notify

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"resonate/internal/ui/traystate"
)

// play runs steps, and returns the notifications. "a: x y" gives the folder a those notices: a number counts conflicts,
// and a word with a capital is unique. The other steps are "tell", "fail" (to tell), "later" (by an hour), "restart"
// (the daemons) and "login" (a new Notifier).
func play(t *testing.T, steps string) (notified []string) {
	dir, now := t.TempDir(), time.Unix(1e9, 0)
	notifier, started := NewNotifier(dir), now
	for step := range strings.SplitSeq(steps, "; ") {
		switch step {
		case "tell", "fail":
			_ = notifier.Notify(now, func(m Message) (uint32, error) {
				if step == "fail" {
					return 0, errors.New("no desktop")
				}
				text := strings.TrimSpace(m.Title + " " + strings.ReplaceAll(m.Text, "\n", ", ") + " " + m.Place)
				if m.Replaces != 0 {
					text = fmt.Sprintf("instead of %d: %s", m.Replaces, text)
				}
				notified = append(notified, strings.Join(strings.Fields(text), " "))
				return uint32(len(notified)), nil
			})
		case "later":
			now = now.Add(time.Hour)
		case "restart":
			now = now.Add(time.Hour)
			started = now
		case "login":
			notifier = NewNotifier(dir)
		default:
			folder, words, _ := strings.Cut(step, ":")
			news := traystate.Alerts{Started: started}
			for word := range strings.FieldsSeq(words) {
				n := traystate.Notice{Key: folder + word, Title: word, Place: "/" + folder}
				if count, err := strconv.Atoi(word); err == nil {
					n.Key, n.Title, n.Conflicts = folder, folder, count
				} else if word != strings.ToLower(word) {
					n.Key, n.Unique = word, true
				}
				news.Notices = append(news.Notices, n)
			}
			notifier.Note(folder, news, now)
		}
	}
	return notified
}

func TestNotifier(t *testing.T) {
	const one, many = "a: a file was changed on two machines at once /a", " files were changed on two machines at once /a"
	for _, test := range []struct {
		name, steps string
		want        []string
	}{
		{"old news", "a: held 3; tell", nil},
		{"once", "a:; a: held; tell; a: held; tell; later; a: held; tell", []string{"held /a"}},
		{"a second occasion", "a:; a: held; tell; a:; later; a: held; tell", []string{"held /a", "held /a"}},
		{"over before it is reported", "a:; a: held; a:; tell", nil},
		{"more conflicts", "a: 2; a: 3; a: 5; tell", []string{"a: 3" + many}},
		{"fewer conflicts", "a: 3; a: 2; tell; a: 3; tell", []string{one}},
		{"conflicts trickle in", "a:; a: 1; tell; a: 2; tell; later; a: 3; tell", []string{one, "instead of 1: a: 2" + many, one}},
		{"two folders", "a:; b:; a: x; b: y; tell; tell", []string{"2 things need your attention x, y /"}},
		{"many", "a:; a: u v w x y z; tell", []string{"6 things need your attention u, v, w, x, and 2 more /a"}},
		{"what is over is not repeated", "a:; a: x; tell; a: y; tell", []string{"x /a", "y /a"}},
		{"a restart", "a:; a: x 1; later; tell; restart; a: 1; a: x 1; tell", []string{"2 things need your attention x, " + one}},
		{"a second occasion after a restart", "a: x; restart; a:; a: x; a:; a: x; tell", []string{"x /a"}},
		{"long after a restart", "a: x; restart; a:; later; a: x; tell", []string{"x /a"}},
		{"an offer in two folders", "a:; b:; a: Offer; tell; b: Offer; tell", []string{"Offer /a"}},
		{"an offer before the login", "a: Offer; tell; login; a: Offer; tell", []string{"Offer /a"}},
		{"an offer without a desktop", "a: Offer; fail; login; a: Offer; tell", []string{"Offer /a"}},
	} {
		if got := play(t, test.steps); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}
