package web

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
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

// stream sends the state of all folders as server-sent events, at first and after each change. It queries the daemons
// while the page is open. With "brief=true" it omits the lists of conflicts.
func (s *Server) stream(w http.ResponseWriter, r *http.Request) {
	s.pages.Add(1)
	defer s.pages.Add(-1)
	var watchers sync.WaitGroup
	defer watchers.Wait()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	brief := r.FormValue("brief") == "true"
	told := make(chan []byte)
	ended := make(chan string)
	watched := map[string]bool{}
	look := func() {
		for _, socket := range s.o.Sockets() {
			if !watched[socket] {
				watched[socket] = true
				watchers.Go(func() {
					s.watch(ctx, socket, brief, told)
					_ = send(ctx, ended, socket) // fails only if the page is closed
				})
			}
		}
	}
	w.Header().Set("Content-Type", "text/event-stream")
	tick := time.NewTicker(lookInterval)
	defer tick.Stop()
	out := http.NewResponseController(w)
	var listed []byte
	list := func() error { // sends the list of all folders, if it has changed
		data := s.folderList(ctx)
		if bytes.Equal(data, listed) {
			return nil
		}
		listed = data
		_, err := fmt.Fprintf(w, "data: %s\n\n", data)
		return cmp.Or(err, out.Flush())
	}
	look()
	for err := list(); err == nil; {
		line := []byte(": still here\n\n") // a keep-alive for the page
		select {
		case <-ctx.Done():
			return
		case socket := <-ended:
			delete(watched, socket)
			err = list()
			continue
		case <-tick.C:
			look()
			err = list()
		case data := <-told:
			line = append(append([]byte("data: "), data...), "\n\n"...)
		}
		if _, err := w.Write(line); err != nil || out.Flush() != nil {
			return
		}
	}
}

// folderList returns the event that lists the stopped folders, and the running ones that the page will hear of.
func (s *Server) folderList(ctx context.Context) []byte {
	if s.o.Folders == nil {
		return nil
	}
	sockets, all := s.o.Sockets(), []Folder{}
	for _, f := range s.o.Folders(ctx) {
		if f.Start != "" || slices.Contains(sockets, f.Socket) {
			all = append(all, f)
		}
	}
	data, _ := json.Marshal(map[string][]Folder{"all": all}) // strings always encode
	return data
}

// watch sends the state of one folder to told, as JSON, until its daemon stops, or ctx is done.
func (s *Server) watch(ctx context.Context, socket string, brief bool, told chan<- []byte) {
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
		if errors.Is(err, control.ErrNoDaemon) {
			data, _ := json.Marshal(folder{Key: f.Key, Ended: true})
			_ = send(ctx, told, data)
			return
		}
		if err == nil {
			f.Rates = traffic.add(time.Now(), f.Status.BytesSent, f.Status.BytesReceived)
		}
		if data, _ := json.Marshal(f); err == nil && !bytes.Equal(data, last) {
			if last = data; send(ctx, told, data) != nil {
				return
			}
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
	st, err := client.Status(ctx)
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
