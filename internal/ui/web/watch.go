package web

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"resonate/internal/control"
	"resonate/internal/ui/health"
)

// watch sends the sightings of one daemon until it stops, or ctx is done.
func (s *Server) watch(ctx context.Context, socket string, want detail, sightings chan<- sighting) {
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
	if want.activity {
		readers.Go(func() { // a long audit must not delay the first status
			list, _ := s.o.Past(ctx, client, maxChanges) // without it the page shows only new changes
			past <- list
		})
	}
	readers.Go(func() {
		// Without events, polling updates the page.
		_ = client.Events(ctx, func(e control.Event) error { return send(ctx, events, e) })
	})
	var recent changes
	var traffic rates
	var last []byte
	reading := want.activity
	for {
		f, err := look(ctx, client, want, &recent)
		f.Key, f.Reading = keyOf(socket), reading
		seen := sighting{socket: socket, status: f.Status}
		switch {
		case errors.Is(err, control.ErrNoDaemon):
			seen.data, _ = json.Marshal(folder{Key: f.Key, Ended: true})
			_ = send(ctx, sightings, seen)
			return
		case err != nil:
			seen.failure = "its daemon does not respond: " + control.ErrorText(err)
		case !want.onlyStatus:
			store := cmp.Or(f.Status.Store, new(control.Store))
			f.Rates = traffic.add(time.Now(), f.Status.BytesSent+store.BytesSent, f.Status.BytesReceived+store.BytesReceived)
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
		case <-time.After(want.pause(f.Status == nil || health.OfStatus(*f.Status).Level == health.Busy)):
		case list := <-past:
			recent.addOlder(list)
			reading = false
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
func look(ctx context.Context, client *control.Client, want detail, recent *changes) (folder, error) {
	f := folder{Conflicts: []control.Conflict{}, Locks: []control.Lock{}, Members: []control.Member{}, Changes: []*change{}}
	soon, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	st, err := client.Status(soon)
	if err != nil {
		return f, err
	}
	if f.Status = &st; want.onlyStatus {
		return f, nil
	}
	if st.Conflicts > 0 && want.conflicts {
		if list, err := control.ListConflicts(ctx, client, ""); err == nil {
			f.Conflicts = list
		}
	}
	if list, err := control.ListMembers(ctx, client); err == nil {
		f.Members = append(f.Members, list...)
	}
	if !want.activity {
		return f, nil
	}
	if st.Locks != "" {
		f.Locks = append(f.Locks, client.LastCheckOuts(ctx, control.Resource{})...)
	} else if list, err := client.Locks(ctx, control.Resource{}); err == nil {
		f.Locks = append(f.Locks, slices.DeleteFunc(list, func(l control.Lock) bool { return l.Delegated })...)
	}
	recent.ask(ctx, client)
	recent.askRestorable(ctx, client, st.Peers)
	f.Changes = append(f.Changes, recent.list...)
	return f, nil
}
