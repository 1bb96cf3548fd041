package web

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"resonate/control"
)

const (
	lookInterval = 2 * time.Second        // how often idle folders are polled, and new ones are looked for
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
	Changes   []*change          `json:"changes"` // the newest first
	Rates     []rate             `json:"rates"`   // the oldest first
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
// omits the lists of conflicts.
func (s *Server) stream(w http.ResponseWriter, r *http.Request) {
	s.pages.Add(1)
	defer s.pages.Add(-1)
	var watchers sync.WaitGroup
	defer watchers.Wait()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	brief := r.FormValue("brief") == "true"
	sightings, ended, watched := make(chan sighting), make(chan string), map[string]bool{}
	b := board{listed: s.list(ctx), daemons: map[string]sighting{}}
	look := func() {
		for _, socket := range s.sockets() {
			if !watched[socket] {
				watched[socket] = true
				watchers.Go(func() {
					s.watch(ctx, socket, brief, sightings)
					_ = send(ctx, ended, socket) // fails only if the page is closed
				})
			}
		}
	}
	w.Header().Set("Content-Type", "text/event-stream")
	tick := time.NewTicker(lookInterval)
	defer tick.Stop()
	out := eventWriter{w: w, sent: map[string][]byte{}}
	for look(); ; {
		if s.o.Folders != nil {
			out.update("all", b.listed)
		}
		if s.o.Folders != nil || len(b.daemons) > 0 {
			out.update("report", b.report(time.Now()))
		}
		if http.NewResponseController(w).Flush() != nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case socket := <-ended:
			delete(watched, socket)
		case <-tick.C:
			b.listed = s.list(ctx)
			look()
			fmt.Fprint(w, ": still here\n\n") // a keep-alive for the page
		case seen := <-sightings:
			if b.note(seen); seen.status == nil {
				b.listed = s.list(ctx) // it may have stopped, or lost its disk
			}
			out.write(seen.data)
		}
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

// watch sends the sightings of one daemon until it stops, or ctx is done.
func (s *Server) watch(ctx context.Context, socket string, brief bool, sightings chan<- sighting) {
	client, err := control.Dial(ctx, socket)
	if err != nil {
		return // the daemon is not running
	}
	defer client.Close()
	var readers sync.WaitGroup
	defer readers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	events, past := make(chan control.Event), make(chan []control.Event, 1)
	readers.Go(func() { // a long audit must not delay the first status
		list, _ := s.o.Past(ctx, client, maxChanges) // without it the page shows only new changes
		past <- list
	})
	readers.Go(func() {
		// Without events, polling updates the page.
		_ = client.Events(ctx, func(e control.Event) error { return send(ctx, events, e) })
	})
	var recent changes
	var traffic rates
	tick := time.NewTicker(lookInterval)
	defer tick.Stop()
	var last []byte
	for {
		f, err := look(ctx, client, brief, &recent)
		f.Key = keyOf(socket)
		seen := sighting{socket: socket, status: f.Status}
		switch {
		case errors.Is(err, control.ErrNoDaemon):
			seen.data, _ = json.Marshal(folder{Key: f.Key, Ended: true})
			_ = send(ctx, sightings, seen)
			return
		case err != nil:
			seen.failure = "its daemon does not respond: " + control.Words(err)
		default:
			f.Rates = traffic.add(time.Now(), f.Status.BytesSent, f.Status.BytesReceived)
			if data, _ := json.Marshal(f); !bytes.Equal(data, last) {
				seen.data, last = data, data
			}
		}
		if send(ctx, sightings, seen) != nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case list := <-past:
			recent.addOlder(list)
		case e := <-events:
			recent.add(e)
			gather(events, &recent)
		}
	}
}

// send sends v, unless ctx is done first.
func send[T any](ctx context.Context, to chan<- T, v T) error {
	select {
	case to <- v:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// gather collects the events that closely follow one.
func gather(events <-chan control.Event, recent *changes) {
	for end := time.After(calm); ; {
		select {
		case e := <-events:
			recent.add(e)
		case <-end:
			return
		}
	}
}

// look queries a daemon for the state of its folder. A stopped daemon, or one without locks, leaves some fields empty.
func look(ctx context.Context, client *control.Client, brief bool, recent *changes) (folder, error) {
	f := folder{Conflicts: []control.Conflict{}, Locks: []control.Lock{}, Members: []control.Member{}, Changes: append([]*change{}, recent.list...)}
	soon, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	st, err := client.Status(soon)
	if err != nil {
		return f, err
	}
	f.Status = &st
	if st.Conflicts > 0 && !brief {
		if list, err := client.Conflicts(ctx, ""); err == nil {
			f.Conflicts = list
		}
	}
	if list, err := client.Locks(ctx, control.Resource{}); err == nil {
		f.Locks = append(f.Locks, slices.DeleteFunc(list, func(l control.Lock) bool { return l.Delegated })...)
	}
	if list, err := client.Members(ctx); err == nil {
		f.Members = append(f.Members, list...)
	}
	recent.ask(ctx, client)
	return f, nil
}
