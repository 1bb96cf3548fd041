// Package traystate reduces the verdicts of package health to what a desktop shows: one state, a few lines, and
// notices. It does no I/O.
//
// Names from a disk or a peer are shortened, and have only printable characters. The caller escapes markup.
package traystate

import (
	"cmp"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"resonate/internal/ui/health"
)

// A State sums up all folders.
type State string

// The states. Of those that apply, the first counts.
const (
	NeedsYou State = "needs you"
	Working  State = "working"
	OnlyHere State = "only here" // a folder that is not paused has work that is on no other machine
	Paused   State = "paused"
	Idle     State = "idle" // nothing is left to send, but not all is known to be in sync, as when a machine is off
	InSync   State = "in sync"
)

// A View is all that the tray shows. The host sends it as JSON, possibly to a tray of another release.
type View struct {
	State     State    `json:"state"`
	Heading   string   `json:"heading"` // that of the page
	Attention []Item   `json:"attention"`
	Folders   []Folder `json:"folders"`
}

// An Item is something that needs the user.
type Item struct {
	Text  string `json:"text"`
	Place string `json:"place"` // on the page
}

// A Folder is one folder of a View.
type Folder struct {
	Path   []byte  `json:"path"` // it need not be UTF-8
	Text   string  `json:"text"` // its name and its state
	Paused bool    `json:"paused"`
	Gone   bool    `json:"gone"` // it cannot be opened
	News   *Alerts `json:"news"` // nil if its daemon has not answered
}

// Of returns the view of a user's folders.
func Of(all []health.Facts, now time.Time) View {
	report := health.Assess(all, now)
	v := View{Heading: plain(report.Label)}
	for _, p := range report.Problems {
		v.Attention = append(v.Attention, itemOf(p))
	}
	onlyHere, offers := false, map[string]bool{}
	for i, facts := range all {
		if facts.Witness {
			continue
		}
		f, state := Folder{Path: []byte(facts.Path), Gone: facts.Missing}, report.Folders[i].Label
		if st := facts.Status; st != nil {
			unsent := health.OnlyHere(*st)
			f.Paused, f.News, state = st.Paused != nil, AlertsOf(*st), cmp.Or(unsent, state)
			if f.Paused && unsent != "" {
				state = report.Folders[i].Label + "; " + unsent
			}
			onlyHere = onlyHere || !f.Paused && (unsent != "" || st.State == "alone")
			for _, o := range st.Offers {
				if o.Received && !offers[o.ID] {
					offers[o.ID], v.Attention = true, append(v.Attention, Item{Text: offered(o), Place: Overview})
				}
			}
		}
		f.Text = nameOf(facts.Path) + " – " + plain(state)
		v.Folders = append(v.Folders, f)
	}
	switch {
	case report.Attention > 0:
		v.State = NeedsYou
	case report.Level == health.Busy:
		v.State = Working
	case onlyHere:
		v.State = OnlyHere
	case slices.ContainsFunc(v.Folders, func(f Folder) bool { return f.Paused }):
		v.State = Paused
	case report.Level == health.Good:
		v.State = InSync
	default:
		v.State = Idle
	}
	return v
}

func itemOf(p health.Problem) Item {
	if len(p.Folders) != 1 {
		return Item{plain(p.Title), Overview}
	}
	it := Item{nameOf(p.Folders[0]) + ": " + plain(p.Title), Place(p.Folders[0], "files")}
	switch p.Kind {
	case "conflicts":
		it.Place = Place(p.Folders[0], "conflicts")
	case "stopped": // only the first screen lists that
		it.Place = Overview
	}
	return it
}

// Overview is the place of the page's first screen.
const Overview = "/"

// Place returns the place of a folder's tab on the page, as link in internal/ui/web/static/api.js does.
func Place(folder, tab string) string { return "/" + url.PathEscape(folder) + "/" + tab + "/" }

// maxText is the length of a name or a line, in characters.
const maxText = 80

// plain makes a text one short line of printable characters. It keeps the end, where a file's name has its type.
func plain(text string) string {
	runes := []rune(strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, text))
	if len(runes) > maxText {
		runes = slices.Concat(runes[:maxText-16], []rune("…"), runes[len(runes)-15:])
	}
	return string(runes)
}

func nameOf(folder string) string { return plain(filepath.Base(folder)) }
