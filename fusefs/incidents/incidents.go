// Package incidents logs what has gone wrong for programs in a mount, and keeps the latest for the status. A program
// sees only an errno, or a long wait.
package incidents

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"
)

// Message is the text of each log line.
const Message = "a call in the mount has failed or timed out"

const (
	kept = 10
	// repeatAfter is how long the same incident is not logged again. Programs retry.
	repeatAfter = time.Minute
)

// An Incident is an error that the mount has caused, or an fsync that has ended by its timeout.
type Incident struct {
	Path   string
	Result string // what the program got
	Cause  string
	At     time.Time
}

// A Log has the incidents of one mount. It is safe for concurrent use.
type Log struct {
	log *slog.Logger

	mu     sync.Mutex
	latest []Incident
}

// New returns an empty Log.
func New(log *slog.Logger) *Log { return &Log{log: log} }

// Add records an incident.
func (l *Log) Add(path, result, cause string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	same := func(o Incident) bool { return o.Path == path && o.Result == result && o.Cause == cause }
	if i := slices.IndexFunc(l.latest, same); i >= 0 && time.Since(l.latest[i].At) < repeatAfter {
		return
	}
	l.latest = slices.Insert(slices.DeleteFunc(l.latest, same), 0, Incident{path, result, cause, time.Now()})
	l.latest = l.latest[:min(len(l.latest), kept)]
	l.log.Warn(Message, "path", path, "result", result, "cause", cause)
}

// Latest returns the last few incidents, the newest first.
func (l *Log) Latest() []Incident {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.latest)
}

type key struct{}

// With returns a context whose incidents go to l.
func With(ctx context.Context, l *Log) context.Context { return context.WithValue(ctx, key{}, l) }

// Add records an incident in the Log of ctx, if it has one.
func Add(ctx context.Context, path, result, cause string) {
	if l, ok := ctx.Value(key{}).(*Log); ok {
		l.Add(path, result, cause)
	}
}
