package replica

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"resonate/control"
	"resonate/durable"
	"resonate/replica/internal/session"
)

// A paused node has no peers: it ends its sessions and refuses new ones, with the pause as the reason. It still finds
// and agrees changes in its folder, like a node alone. They are merged afterwards, as after any time apart. The user
// asked for the pause, so it outlives the process. It ends with resume, or at the given time.

// A pause is one that has begun.
type pause struct {
	since, until time.Time // until zero: it has no end of its own
}

// pauseFile holds the pause of a node, in its state directory; it is not there while there is none.
const pauseFile = "paused"

func (p pause) String() string {
	text := "since " + p.since.UTC().Format(time.RFC3339Nano) + "\n"
	if !p.until.IsZero() {
		text += "until " + p.until.UTC().Format(time.RFC3339Nano) + "\n"
	}
	return text
}

// parsePause reads what String wrote. What cannot be read is a pause without an end: somebody has asked for one.
func parsePause(text string, written time.Time) pause {
	p := pause{since: written}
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

// over tells whether the time of a pause has come.
func (p pause) over(now time.Time) bool { return !p.until.IsZero() && !now.Before(p.until) }

func (p pause) forUser() *control.Paused {
	out := &control.Paused{Since: p.since}
	if !p.until.IsZero() {
		out.Until = &p.until
	}
	return out
}

// A pausedError is why a node has no session with another. Both sides read it.
type pausedError struct {
	who   string
	until time.Time
}

func (e *pausedError) Error() string { return e.who + " is paused" + untilText(e.until) }

func (e *pausedError) Is(target error) bool { return target == session.ErrPaused }

// untilText tells when a pause ends, after a verb; nothing where it has no end.
func untilText(until time.Time) string {
	if until.IsZero() {
		return ""
	}
	return " until " + until.UTC().Format(time.RFC3339)
}

func (r *Replica) whyPaused() error { return &pausedError{r.Name(), r.paused.until} }

func (r *Replica) pauseName() string { return filepath.Join(r.folder.State, pauseFile) }

// loadPause takes over the pause of an earlier run.
func (r *Replica) loadPause() error {
	text, err := os.ReadFile(r.pauseName())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the pause state: %w", err)
	}
	written := time.Now()
	if info, err := os.Stat(r.pauseName()); err == nil {
		written = info.ModTime()
	}
	p := parsePause(string(text), written)
	r.paused = &p
	if p.over(time.Now()) {
		return r.resumeAll()
	}
	r.log.Warn("this node is paused: nothing is exchanged with peers", "since", p.since, "remedy", "resonate resume")
	return nil
}

// Pause implements control.Daemon.
func (r *Replica) Pause(ctx context.Context, length time.Duration) (out control.Paused, err error) {
	if length < 0 {
		return out, fmt.Errorf("pause for %v: %w", length, control.ErrBadArgument)
	}
	if r.locks != nil {
		defer r.locks.StepAside()()
	}
	doErr := r.loop.Do(ctx, func() {
		if err = r.pause(length, time.Now()); err == nil {
			out = *r.paused.forUser()
		}
	})
	return out, errors.Join(doErr, err)
}

// pause begins a pause, or gives the one that there is another end.
func (r *Replica) pause(length time.Duration, now time.Time) error {
	p := pause{since: now}
	if r.paused != nil {
		p.since = r.paused.since
	}
	if length > 0 {
		p.until = now.Add(length)
		r.loop.WakeIn(length)
	}
	if err := durable.ReplaceFile(r.pauseName(), []byte(p.String())); err != nil {
		return fmt.Errorf("save the pause state: %w", err)
	}
	r.paused = &p
	r.journal.Emit(control.Event{Kind: control.EventPaused, Until: p.forUser().Until})
	for _, b := range r.builds() {
		b.spoiled = true
	}
	for _, other := range r.peers {
		other.Close(r.whyPaused())
		r.sessions.Remove(other)
		r.journal.Emit(control.Event{Kind: control.EventPeerDown, Peer: r.journal.NodeName(other.ID), Cause: r.whyPaused().Error()})
	}
	r.log.Info("paused")
	return nil
}

// Resume implements control.Daemon.
func (r *Replica) Resume(ctx context.Context) (was bool, err error) {
	doErr := r.loop.Do(ctx, func() {
		if was = r.paused != nil; was {
			err = r.resumeAll()
		}
	})
	return was, errors.Join(doErr, err)
}

// resumeAll ends a pause: peers are let in again.
func (r *Replica) resumeAll() error {
	if err := os.Remove(r.pauseName()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("clear the pause state: %w", err)
	}
	r.pauseEnded()
	r.log.Info("resumed")
	return nil
}

func (r *Replica) pauseEnded() {
	r.paused = nil
	r.journal.Emit(control.Event{Kind: control.EventResumed})
	if r.o.Resumed != nil {
		r.o.Resumed()
	}
}

// endPause ends a pause whose time has come.
func (r *Replica) endPause(now time.Time) {
	switch {
	case r.paused == nil || r.paused.until.IsZero():
	case !r.paused.over(now):
		r.loop.WakeIn(r.paused.until.Sub(now))
	default:
		if err := r.resumeAll(); err != nil {
			r.log.Warn("the pause has expired, but its saved state could not be cleared", "cause", err)
			r.pauseEnded()
		}
	}
}

// endWaits tells the callers that wait for peers that there are none during the pause.
func (r *Replica) endWaits() {
	err := fmt.Errorf("%w%s: nothing is exchanged with peers", control.ErrPaused, untilText(r.paused.until))
	for _, w := range r.waiters {
		w.done <- err
	}
	r.waiters = nil
}
