// Package pause implements "resonate pause" and "resonate resume" for one node.
//
// A paused node has no peers: it ends its sessions and refuses new ones, with the pause as the reason. It still adds
// local changes to its tree, like a node without peers. They are merged afterwards, as after any time apart. The pause
// is stored, so it survives a restart. It ends with resume, or at the time that the user has given.
package pause

import (
	"fmt"
	"log/slog"
	"os"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/auditlog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/folder/statefile"
)

// A Switch pauses and resumes one node. Set its exported fields, and call Load. It belongs to the replica's loop.
type Switch struct {
	State   string        // the node's state directory
	Name    func() string // returns the node's label
	Loop    *loop.Loop
	Journal *auditlog.Writer
	Log     *slog.Logger
	Resumed func() // if not nil, it is called when a pause has ended

	paused *period // nil: not paused
}

// On reports whether the node is paused.
func (s *Switch) On() bool { return s.paused != nil }

// Status describes the pause, or returns nil if there is none.
func (s *Switch) Status() *control.Paused {
	if s.paused == nil {
		return nil
	}
	return s.paused.forUser()
}

// Refusal returns why the node has no sessions, or nil if it is not paused. The peers read it, too.
func (s *Switch) Refusal() error {
	if s.paused == nil {
		return nil
	}
	return fmt.Errorf("%s is %w%s", s.Name(), session.ErrPaused, untilText(s.paused.until))
}

// Err returns the error for a caller that waits for peers during the pause.
func (s *Switch) Err() error {
	return fmt.Errorf("%w%s: nothing is exchanged with peers", control.ErrPaused, untilText(s.paused.until))
}

// A period is a pause that has begun.
type period struct {
	since, until time.Time // until is zero if it lasts until resume
}

func (p period) String() string {
	text := "since " + p.since.UTC().Format(time.RFC3339Nano) + "\n"
	if !p.until.IsZero() {
		text += "until " + p.until.UTC().Format(time.RFC3339Nano) + "\n"
	}
	return text
}

// parse reads what String wrote. Unreadable text is a pause without an end, since the user has asked for one.
func parse(text string, written time.Time) period {
	p := period{since: written}
	for line := range strings.Lines(text) {
		word, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		at, err := time.Parse(time.RFC3339Nano, value)
		switch {
		case err != nil:
		case word == "since":
			p.since = at
		case word == "until":
			p.until = at
		}
	}
	return p
}

// over reports whether the pause has expired.
func (p period) over(now time.Time) bool { return !p.until.IsZero() && !now.Before(p.until) }

func (p period) forUser() *control.Paused {
	out := &control.Paused{Since: p.since}
	if !p.until.IsZero() {
		out.Until = &p.until
	}
	return out
}

// untilText returns " until TIME", or "" for a pause without an end.
func untilText(until time.Time) string {
	if until.IsZero() {
		return ""
	}
	return " until " + until.UTC().Format(time.RFC3339)
}

// Load restores the pause of an earlier run.
func (s *Switch) Load() error {
	text, err := statefile.Paused.Read(s.State)
	if text == nil {
		return err
	}
	written := time.Now()
	if info, err := os.Stat(statefile.Paused.Path(s.State)); err == nil {
		written = info.ModTime()
	}
	p := parse(string(text), written)
	s.paused = &p
	if p.over(time.Now()) {
		return s.End()
	}
	s.Log.Warn("this node is paused: nothing is exchanged with peers", "since", p.since, "remedy", "resonate resume")
	return nil
}

// Begin begins a pause, or changes the end of the current one. A length of 0 lasts until End.
func (s *Switch) Begin(length time.Duration, now time.Time) error {
	p := period{since: now}
	if s.paused != nil {
		p.since = s.paused.since
	}
	if length > 0 {
		p.until = now.Add(length)
		s.Loop.WakeIn(length)
	}
	if err := statefile.Paused.Write(s.State, []byte(p.String())); err != nil {
		return err
	}
	s.paused = &p
	s.Journal.Emit(control.Event{Kind: control.EventPaused, Until: p.forUser().Until})
	s.Log.Info("paused")
	return nil
}

// End ends a pause, so that peers are accepted again.
func (s *Switch) End() error {
	if err := statefile.Paused.Remove(s.State); err != nil {
		return fmt.Errorf("clear the pause state: %w", err)
	}
	s.ended()
	s.Log.Info("resumed")
	return nil
}

func (s *Switch) ended() {
	s.paused = nil
	s.Journal.Emit(control.Event{Kind: control.EventResumed})
	if s.Resumed != nil {
		s.Resumed()
	}
}

// Expire ends a pause that has expired.
func (s *Switch) Expire(now time.Time) {
	switch {
	case s.paused == nil || s.paused.until.IsZero():
	case !s.paused.over(now):
		s.Loop.WakeIn(s.paused.until.Sub(now))
	default:
		if err := s.End(); err != nil {
			s.Log.Warn("the pause has expired, but its saved state could not be cleared", "cause", err)
			s.ended()
		}
	}
}
