package web

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/pkg/timers"
)

const (
	lookInterval = 2 * time.Second        // how often idle folders are polled, and new ones are looked for
	restInterval = 4 * time.Second        // the same for Follow, while nothing is under way
	calm         = 150 * time.Millisecond // events within this time are sent together
	answerTime   = 10 * time.Second       // after this, a daemon counts as not responding
)

// A folder is the state that the page shows for one folder.
type folder struct {
	Key       string             `json:"key"` // its name in requests
	Ended     bool               `json:"ended,omitempty"`
	Status    *control.Status    `json:"status,omitempty"`
	Conflicts []control.Conflict `json:"conflicts"`
	Locks     []control.Lock     `json:"locks"` // without delegations
	Members   []control.Member   `json:"members"`
	Changes   []*change          `json:"changes"`           // the newest first
	Reading   bool               `json:"reading,omitempty"` // the earlier Changes are yet to come
	Rates     []rate             `json:"rates"`             // the oldest first
}

// detail says which of the costly parts of a folder's state are wanted.
type detail struct {
	conflicts bool
	activity  bool // the locks and the changes
	// onlyStatus leaves out all else, for a watcher that runs all day. That also asks less often.
	onlyStatus bool
}

// pause returns the time until the next poll.
func (d detail) pause(busy bool) time.Duration {
	if d.onlyStatus && !busy {
		return timers.UntilTick(restInterval)
	}
	return lookInterval
}

// keyOf returns a folder's key, its node, from the path of its socket.
func keyOf(socket string) string {
	if name, ok := strings.CutSuffix(filepath.Base(socket), ".sock"); ok && name != "control" {
		return name
	}
	return filepath.Base(filepath.Dir(socket))
}

// stream sends server-sent events, at first and after each change: the state of one running folder, the list of "all"
// folders, and the "report" with the verdicts. It queries the daemons while the page is open. With "brief=true" it
// omits the lists of conflicts, and with "quiet=true" the locks and changes.
func (s *Server) stream(w http.ResponseWriter, r *http.Request) {
	s.pages.Add(1)
	defer s.pages.Add(-1)
	want := detail{conflicts: r.FormValue("brief") != "true", activity: r.FormValue("quiet") != "true"}
	w.Header().Set("Content-Type", "text/event-stream")
	out := eventWriter{w: w, sent: map[string][]byte{}}
	s.follow(r.Context(), want, func(b *board, u update) error {
		out.write(u.folder)
		if u.report {
			s.report(out, b)
		}
		if u.tick {
			fmt.Fprint(w, ": still here\n\n") // a keep-alive for the page
		}
		return http.NewResponseController(w).Flush()
	})
}

// report sends the list of folders and the verdicts, if they have changed.
func (s *Server) report(out eventWriter, b *board) {
	if s.o.Folders != nil {
		out.update("all", b.listed)
	}
	if s.o.Folders != nil || len(b.daemons) > 0 {
		out.update("report", b.report(time.Now()))
	}
}

// activity sends the state of one folder with its locks and changes, as server-sent events, until its daemon stops.
func (s *Server) activity(w http.ResponseWriter, r *http.Request) {
	socket, err := s.socketOf(r.PathValue("folder"))
	if err != nil {
		refuse(w, http.StatusBadGateway, err)
		return
	}
	sightings := make(chan sighting)
	go func() {
		defer close(sightings)
		s.watch(r.Context(), socket, detail{activity: true}, sightings)
	}()
	w.Header().Set("Content-Type", "text/event-stream")
	for seen := range sightings {
		eventWriter{w: w}.write(seen.data)
		_ = http.NewResponseController(w).Flush() // a closed page also ends the watch
	}
}

// An eventWriter writes server-sent events. It ignores errors, because the next flush fails too.
type eventWriter struct {
	w    io.Writer
	sent map[string][]byte // the last event, by its key
}

func (e eventWriter) write(data []byte) {
	if data != nil {
		fmt.Fprintf(e.w, "data: %s\n\n", data)
	}
}

// update writes the event {key: v}, unless it equals the last one with that key.
func (e eventWriter) update(key string, v any) {
	if data, err := json.Marshal(map[string]any{key: v}); err == nil && !bytes.Equal(data, e.sent[key]) {
		e.sent[key] = data
		e.write(data)
	}
}

// list returns the user's folders, and remembers the sockets of the running ones.
func (s *Server) list(ctx context.Context) []Folder {
	all := []Folder{}
	if s.o.Folders != nil {
		all = append(all, s.o.Folders(ctx)...)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listed = nil
	for _, f := range all {
		if f.Start == "" && f.Socket != "" {
			s.listed = append(s.listed, f.Socket)
		}
	}
	return all
}

// sockets returns the sockets of the user's daemons, including those that were started with another runtime directory.
func (s *Server) sockets() []string {
	own := s.o.Sockets()
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Concat(s.listed, own)
}
