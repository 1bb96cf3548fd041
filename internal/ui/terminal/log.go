package terminal

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"strings"
	"sync"
	"time"

	"resonate/internal/ui/display"
)

// Handler writes log lines for a terminal: the time of day, the message, and the attributes. It is safe for concurrent
// use.
type Handler struct {
	facts  slog.Handler // writes the attributes alone, to line
	shared *lineBuffer
}

// lineBuffer is shared by a handler and the handlers derived from it.
type lineBuffer struct {
	mu   sync.Mutex
	out  io.Writer
	line bytes.Buffer
}

var _ slog.Handler = Handler{}

// NewHandler returns a Handler that writes to w.
func NewHandler(w io.Writer, level slog.Leveler) Handler {
	shared := &lineBuffer{out: w}
	return Handler{shared: shared, facts: slog.NewTextHandler(&shared.line, &slog.HandlerOptions{
		Level: level,
		ReplaceAttr: func(groups []string, a slog.Attr) slog.Attr {
			if len(groups) == 0 && (a.Key == slog.TimeKey || a.Key == slog.LevelKey || a.Key == slog.MessageKey) {
				return slog.Attr{}
			}
			return a
		},
	})}
}

// Enabled implements slog.Handler.
func (h Handler) Enabled(ctx context.Context, l slog.Level) bool { return h.facts.Enabled(ctx, l) }

// WithAttrs implements slog.Handler.
func (h Handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return Handler{h.facts.WithAttrs(attrs), h.shared}
}

// WithGroup implements slog.Handler.
func (h Handler) WithGroup(name string) slog.Handler {
	return Handler{h.facts.WithGroup(name), h.shared}
}

// remedyKey is the log attribute that says what to do. On a terminal it gets its own line, and replaces the error,
// which "resonate status" shows.
const remedyKey = "remedy"

// takeRemedy returns a record's remedy, and the record without its error if it has one.
func takeRemedy(r slog.Record) (remedy string, rest slog.Record) {
	rest = slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	r.Attrs(func(a slog.Attr) bool {
		switch a.Key {
		case remedyKey:
			remedy = a.Value.String()
		case "err":
		default:
			rest.AddAttrs(a)
		}
		return true
	})
	if remedy == "" {
		return "", r
	}
	return remedy, rest
}

// Handle implements slog.Handler.
func (h Handler) Handle(ctx context.Context, r slog.Record) error {
	remedy, r := takeRemedy(r)
	s := h.shared
	s.mu.Lock()
	defer s.mu.Unlock()
	s.line.Reset()
	if err := h.facts.Handle(ctx, r); err != nil {
		return err
	}
	words := []string{r.Time.Format(time.TimeOnly)}
	if r.Level != slog.LevelInfo {
		words = append(words, strings.ToLower(r.Level.String())+":")
	}
	words = append(words, display.Text(r.Message))
	if facts := strings.TrimSpace(s.line.String()); facts != "" {
		words = append(words, " "+facts)
	}
	text := strings.Join(words, " ") + "\n"
	if remedy != "" {
		text += "  " + display.Text(remedy) + "\n"
	}
	_, err := io.WriteString(s.out, text)
	return err
}

// NewLogger returns a logger that writes JSON, short lines for a terminal, or key=value text.
func NewLogger(w io.Writer, level slog.Leveler, asJSON, terminal bool) *slog.Logger {
	o := &slog.HandlerOptions{Level: level}
	switch {
	case asJSON:
		return slog.New(slog.NewJSONHandler(w, o))
	case terminal:
		return slog.New(NewHandler(w, level))
	}
	return slog.New(slog.NewTextHandler(w, o))
}
