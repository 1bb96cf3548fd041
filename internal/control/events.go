package control

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

const routeEvents = "GET /v1/events"

// The kinds of events that are not in the audit log. The others have its names (docs/events.md).
const (
	EventListening = "listening" // the first event of a stream
	EventLost      = "lost"      // Count events were dropped for a slow reader
	EventPeerUp    = "peer-up"
	EventPeerDown  = "peer-down"
	EventHeld      = "held"
	EventPaused    = "paused"
	EventResumed   = "resumed"
)

// An Event is a live event or an audit record. Its kind determines which fields are set.
type Event struct {
	Time  time.Time `json:"time"`
	Kind  string    `json:"kind"`
	Path  string    `json:"path,omitempty"`
	What  string    `json:"what,omitempty"`  // "file", "directory", "symlink" or "deleted"
	Hash  string    `json:"hash,omitempty"`  // the start of a file's content hash
	From  string    `json:"from,omitempty"`  // the old path of a move
	Copy  string    `json:"copy,omitempty"`  // the path of a conflict copy
	Count uint64    `json:"count,omitempty"` // the number of entries, changes, events or locked paths

	Peer   *NodeName `json:"peer,omitempty"`   // the peer that delivered it, connected or disconnected
	Author *NodeName `json:"author,omitempty"` // its author, as the peer claims
	Stamp  uint64    `json:"stamp,omitempty"`  // the author's
	Claim  string    `json:"claim,omitempty"`  // if this node is falsely named as author: "not known" or "never made"
	Token  string    `json:"token,omitempty"`  // GENERATION.INDEX of the lock it was made under
	Device string    `json:"device,omitempty"` // the device that made a change over SFTP

	Name      string     `json:"name,omitempty"`      // the name of a named lock
	Mode      string     `json:"mode,omitempty"`      // of a lock
	Delegated bool       `json:"delegated,omitempty"` // the lock is cached, and released on request
	Cause     string     `json:"cause,omitempty"`     // text for users
	Until     *time.Time `json:"until,omitempty"`     // the end of a timed pause
	Since     *time.Time `json:"since,omitempty"`     // the time since which events were missed

	// Equal is set for an applied version whose content and permissions this node had already.
	Equal bool `json:"equal,omitempty"`
}

// A NodeName identifies a node for users.
type NodeName struct {
	ID   string `json:"id"`
	Name string `json:"name,omitempty"` // "" if unknown
}

// An Audited is a record of the audit log.
type Audited struct {
	Event
	Number uint64 // from 1
	Chain  string // its hash, which covers all earlier records
	Broken bool   // it was altered
}

// An AuditPlace is the location of a node's audit log.
type AuditPlace struct {
	State     string `json:"state"`           // the node's state directory
	Unwritten int    `json:"unwritten"`       // records that could not be written yet
	Cause     string `json:"cause,omitempty"` // why not
}

// Events implements [Daemon]. It returns ErrNoDaemon when the daemon stops.
func (c *Client) Events(ctx context.Context, report func(Event) error) error {
	resp, err := c.send(ctx, routeEvents, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	for lines := json.NewDecoder(resp.Body); ; {
		var e Event
		err := lines.Decode(&e)
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
			return fmt.Errorf("%w any more: it has stopped", ErrNoDaemon)
		case err != nil:
			return c.transportError(err)
		}
		if err := report(e); err != nil {
			return err
		}
	}
}

// events responds with a JSON line for each event, or on request with server-sent events (HTML Living Standard, 9.2).
func (s *server) events(w http.ResponseWriter, r *http.Request) {
	lines, flusher := json.NewEncoder(w), http.NewResponseController(w)
	lines.SetEscapeHTML(false)
	kind, sse := "application/x-ndjson", strings.Contains(r.Header.Get("Accept"), "text/event-stream")
	if sse {
		kind = "text/event-stream"
	}
	begun := false
	err := s.Events(r.Context(), func(e Event) error {
		if !begun {
			begun = true
			w.Header().Set("Content-Type", kind)
			w.Header().Set("Cache-Control", "no-store")
		}
		if sse {
			_, _ = io.WriteString(w, "event: "+e.Kind+"\ndata: ") // Flush reports a failed write
		}
		err := lines.Encode(e)
		if sse {
			_, _ = io.WriteString(w, "\n")
		}
		return errors.Join(err, flusher.Flush())
	})
	switch {
	case r.Context().Err() != nil: // the client has gone, or the daemon is stopping
	case !begun:
		s.fail(w, r, err)
	default:
		s.log.Warn("could not answer a control call", "call", r.URL.Path, "err", err)
	}
}
