package storeclient

import (
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"resonate/control"
	"resonate/internal/store"
	"resonate/internal/store/backend"
	"resonate/internal/store/format"
	"resonate/members"
	"resonate/merkle"
)

// Status describes the store, or returns nil if the folder has none. It does not block. The replica corrects Uploaded.
func (c *Client) Status() *control.Store {
	u, id := c.current.Load(), c.id()
	if u == nil && id.IsZero() {
		return nil
	}
	out := &control.Store{
		ID: id.String(), Joined: u != nil, Heads: []control.StoreHead{}, Problems: []control.StoreProblem{},
		Requests: c.requests.Load(), BytesSent: c.sent.Load(), BytesReceived: c.received.Load(),
	}
	if u == nil {
		return out
	}
	if u.access != nil {
		out.Address = u.address.String()
	}
	if u.broken != nil {
		out.Problems = append(out.Problems, control.StoreProblem{Cause: u.broken.Error()})
	}
	if u.rounds == nil {
		return out
	}
	s := u.rounds.Status()
	out.Running, out.Uploaded, out.Root, out.Activity = true, s.Uploaded, s.Root.String(), s.Activity
	out.Waiting, out.Progress = control.Work(s.Waiting), c.pace.of(s, time.Now())
	out.Missing, out.Stopped, out.Problems = s.Missing, s.Stopped, problemsOf(s.Problems)
	out.Bytes, out.Objects, out.Read, out.Written = s.Size, s.Objects, known(s.Listed), known(s.Written)
	for _, h := range s.Heads {
		out.Heads = append(out.Heads, c.describeHead(h.Node, h.Number, h.Time))
	}
	return out
}

func known(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}

func problemsOf(list []store.Problem) []control.StoreProblem {
	out := []control.StoreProblem{}
	for _, p := range list {
		out = append(out, control.StoreProblem(p))
	}
	return out
}

func (c *Client) describeHead(node merkle.NodeID, number uint64, written time.Time) control.StoreHead {
	m, _ := c.c.Replica.Members().Member(members.ID(node))
	return control.StoreHead{Node: node.String(), Name: m.Name, Self: node == c.c.Replica.Node(), Number: number, Time: written}
}

// Describe returns the store's part of the folder's status. If the rounds do not run, it reads the heads, and changes
// nothing.
func (c *Client) Describe(ctx context.Context) (control.Store, error) {
	status, err := c.c.Replica.Status(ctx)
	if err != nil {
		return control.Store{}, err
	}
	if status.Store == nil {
		return control.Store{}, errNone
	}
	out := *status.Store
	if u := c.current.Load(); u != nil && u.rounds == nil && u.broken == nil {
		if err := c.look(ctx, u.access, &out); err != nil {
			out.Problems = append(out.Problems, control.StoreProblem{Cause: err.Error()})
		}
		out.Uploaded = out.Root == status.Roots.State && len(status.Held) == 0 && !store.IsIncomplete(filepath.Join(c.dir, roundsDir))
	}
	return out, nil
}

// look adds the size of the store and its heads to out.
func (c *Client) look(ctx context.Context, a *access, out *control.Store) error {
	b, err := c.connect(a.address, a.credentials)
	if err != nil {
		return err
	}
	defer b.Close()
	if err := a.keys.Present(ctx, b); err != nil {
		return err
	}
	objects, err := b.List(ctx, "")
	if err != nil {
		return err
	}
	newest := map[merkle.NodeID]format.Name{}
	for _, o := range objects {
		name, ok := format.ParseName(o.Name)
		if !ok {
			continue
		}
		out.Bytes, out.Objects = out.Bytes+o.Size, out.Objects+1
		if name.Kind == format.KindHead && name.Number > newest[name.Node].Number {
			newest[name.Node] = name
		}
	}
	out.Read = new(time.Now())
	for _, name := range slices.SortedFunc(maps.Values(newest), func(a, b format.Name) int { return slices.Compare(a.Node[:], b.Node[:]) }) {
		h, failed := readHead(ctx, b, a.keys, name)
		if err = errors.Join(err, failed); failed != nil {
			continue
		}
		out.Heads = append(out.Heads, c.describeHead(name.Node, name.Number, h.Time))
		if name.Node == c.c.Replica.Node() {
			out.Root, out.Written = h.Root.String(), &h.Time
		}
	}
	return err
}

func readHead(ctx context.Context, b backend.Backend, keys *format.Keys, name format.Name) (*format.Head, error) {
	sealed, err := b.Get(ctx, name.String(), format.MaxObject)
	if err != nil {
		return nil, err
	}
	return keys.OpenHead(name, sealed)
}

// pace measures the rate of an activity, from the first status that shows it.
type pace struct {
	mu       sync.Mutex
	activity string
	since    time.Time
	first    int64 // bytes that were done then
	last     int64
	total    int64
}

// progressKinds maps the activities that have a progress to the values of control.Progress.What.
var progressKinds = map[string]string{"uploading": "upload", "checking": "check"}

// of returns the progress in a status, or nil.
func (p *pace) of(s store.Status, now time.Time) *control.Progress {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s.Activity != p.activity || s.Done < p.last || s.Total != p.total {
		p.activity, p.since, p.first, p.total = s.Activity, now, s.Done, s.Total
	}
	if p.last = s.Done; s.Total == 0 || progressKinds[s.Activity] == "" {
		return nil
	}
	out := &control.Progress{What: progressKinds[s.Activity], Bytes: s.Done, BytesTotal: s.Total, SecondsLeft: -1}
	if passed := now.Sub(p.since); passed >= time.Second && s.Done > p.first {
		out.BytesPerSecond = float64(s.Done-p.first) / passed.Seconds()
		out.SecondsLeft = float64(s.Total-s.Done) / out.BytesPerSecond
	}
	return out
}
