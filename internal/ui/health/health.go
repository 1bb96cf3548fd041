// Package health decides how well a user's folders are synced: each folder, each of its peers, each machine, and all
// together. The commands and the web page only show the result. The package is pure.
//
// Texts may contain names from a disk or a peer. The caller makes them safe to show.
//
// The verdict on an encrypted store is in store.go.
package health

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"resonate/internal/control"
)

// A Level says how good a state is.
type Level string

// The levels, from best to worst.
const (
	Good Level = "good" // the files are there
	Busy Level = "busy" // they will be, without the user's help
	Idle Level = "idle" // they may not be, for an ordinary reason such as a machine that is off
	Warn Level = "warn" // they are not, until the user acts
	Bad  Level = "bad"  // something has failed
)

var levels = []Level{Good, Busy, Idle, Warn, Bad}

func (l Level) worse(than Level) bool { return slices.Index(levels, l) > slices.Index(levels, than) }

// A Verdict is a level, and the words for it.
type Verdict struct {
	Level  Level  `json:"level"`
	State  string `json:"state"`            // for a line in a terminal
	Label  string `json:"label"`            // for a heading
	Detail string `json:"detail,omitempty"` // the cause, or what to do
}

func (v Verdict) because(detail string) Verdict {
	v.Detail = detail
	return v
}

// Facts are what is known of a folder.
type Facts struct {
	Path    string
	Status  *control.Status // nil if no daemon has answered
	Asking  bool            // a daemon runs, and its answer is awaited
	Missing bool            // it was synced here, but its marker is gone
	MovedTo string          // where a missing folder is now, if that is known
	Witness bool            // it has no files, and only the Start command starts it
	Failure string          // why its disk or its daemon could not be asked

	Start  string // the command that starts or restarts it; at MovedTo if that is set
	Forget string // the command that gives it up
}

// A Report is the verdict on all folders together, and on its parts.
type Report struct {
	Verdict
	Machine   string    `json:"machine"` // this one's name; "" if no daemon has reported it
	Here      Verdict   `json:"here"`    // of this machine's worst folder, whose path is the Detail
	Folders   []Folder  `json:"folders"`
	Machines  []Machine `json:"machines"`
	Problems  []Problem `json:"problems"`  // a cause that several folders share is listed once
	Attention int       `json:"attention"` // problems, and offers that need an answer

	// Whereabouts says what is only on this machine, and who is away since when.
	Whereabouts string `json:"whereabouts,omitempty"`
}

// Assess returns the report on a user's folders.
func Assess(all []Facts, now time.Time) Report {
	r := Report{Here: inSync, Folders: []Folder{}}
	offers, allUnsent := map[string]bool{}, unsent{}
	for _, facts := range all {
		f := Of(facts)
		f.Problems = problemsOf(f, facts, now)
		if f.Running {
			n := unsentOf(*facts.Status)
			f.Whereabouts, allUnsent = whereabouts(n, machines([]Folder{f}), now), allUnsent.plus(n)
		}
		if r.Folders = append(r.Folders, f); f.Level.worse(r.Here.Level) {
			r.Here = f.because(f.Path)
		}
		if f.Running {
			r.Machine = cmp.Or(r.Machine, facts.Status.Machine)
			for _, o := range facts.Status.Offers {
				if o.Received {
					offers[o.ID] = true
				}
			}
		}
	}
	r.Machines = machines(r.Folders)
	r.Whereabouts = whereabouts(allUnsent, r.Machines, now)
	r.Problems = gather(r.Folders, r.Machines)
	r.Attention = len(r.Problems) + len(offers)
	r.Level, r.Label = r.headline()
	r.State = r.Label
	return r
}

// headline sums up a report. It is Good only if each folder is, which needs each of its peers to be.
func (r Report) headline() (Level, string) {
	folders := func(is func(Folder) bool) int { return countOf(r.Folders, is) }
	in := func(v Verdict) int { return folders(func(f Folder) bool { return f.State == v.State }) }
	good := folders(func(f Folder) bool { return f.Level == Good || f.State == withStore.State })
	away := slices.DeleteFunc(slices.Clone(r.Machines), func(m Machine) bool {
		return m.Level != Idle || m.State == metered.State
	})
	switch {
	case r.Attention > 0:
		level := Warn
		if slices.ContainsFunc(r.Problems, func(p Problem) bool { return p.Level == Bad }) {
			level = Bad
		}
		return level, count(r.Attention, "thing needs", "things need") + " your attention"
	case len(r.Folders) == 0:
		return Idle, "No folders yet"
	case r.Here.Level == Good:
		return Good, "Everything is in sync"
	case in(asking) > 0:
		return Busy, asking.Label
	case folders(func(f Folder) bool { return f.Level == Busy }) > 0:
		return Busy, "Syncing…"
	case r.Here.Level.worse(Idle):
		return Idle, "Some changes are waiting"
	case in(paused) > 0:
		return Idle, count(in(paused), "folder is", "folders are") + " paused"
	case good == len(r.Folders):
		return Idle, uploaded.Label
	case len(away) == 1 && away[0].State == paused.State:
		return Idle, "Paused on " + away[0].Name
	case len(away) == 1:
		return Idle, "Not connected to " + away[0].Name
	case len(away) > 1:
		return Idle, "Not connected to " + count(len(away), "machine", "machines")
	case in(alone) > 0:
		return Idle, count(in(alone), "folder is", "folders are") + " not shared"
	case slices.ContainsFunc(r.Machines, func(m Machine) bool { return m.Level == Busy }): // a guest
		return Busy, "Syncing…"
	case in(onlyGuests)+in(onlyPhones)+in(noFullCopy)+good == len(r.Folders):
		return Idle, "Everything is up to date" // not Good, because no other member has a full copy
	}
	return Idle, "Not everything is in sync"
}

func countOf[T any](list []T, is func(T) bool) (n int) {
	for _, it := range list {
		if is(it) {
			n++
		}
	}
	return n
}

// count formats a number with its noun, such as "15,036 files".
func count(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	s := strconv.Itoa(n)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s + " " + many
}

// groups splits a list by a key, in the order in which the keys first occur.
func groups[T any, K comparable](list []T, key func(T) K) (all [][]T) {
	at := map[K]int{}
	for _, it := range list {
		i, known := at[key(it)]
		if !known {
			i, at[key(it)], all = len(all), len(all), append(all, nil)
		}
		all[i] = append(all[i], it)
	}
	return all
}
