package storeclient

import (
	"context"
	"sync"
	"time"

	"resonate/internal/control"
	"resonate/internal/network/members"
	"resonate/internal/node/storesync"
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
	s := u.inspected
	if u.rounds != nil {
		s = new(u.rounds.Status())
	}
	if s == nil {
		return out
	}
	out.Running, out.Uploaded, out.Root, out.Activity = u.rounds != nil, s.Uploaded, s.Root.String(), s.Activity
	out.Waiting, out.Pending = control.Work(s.Waiting), s.Pending
	out.Download = c.downloadPace.of(storesync.Status{Activity: "reading", Done: s.Fetched, Total: s.ToFetch}, time.Now())
	if out.Progress = c.pace.of(*s, time.Now()); out.Progress == nil {
		out.Progress, out.Download = out.Download, nil
	}
	out.Missing, out.Stopped, out.Problems = s.Missing, s.Stopped, problemsOf(s.Problems)
	out.Bytes, out.Objects, out.Read, out.Written = s.Size, s.Objects, known(s.Listed), known(s.Written)
	out.History = s.History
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

func problemsOf(list []storesync.Problem) []control.StoreProblem {
	out := []control.StoreProblem{}
	for _, p := range list {
		out = append(out, control.StoreProblem(p))
	}
	return out
}

func (c *Client) describeHead(node merkle.NodeID, number uint64, written time.Time) control.StoreHead {
	m, _ := c.c.Replica.Members().Member(members.ID(node))
	return control.StoreHead{Node: node.String(), Name: m.Label, Self: node == c.c.Replica.Node(), Number: number, Time: written}
}

// MeasureHistory brings the size of the store's history in the status up to date.
func (c *Client) MeasureHistory(ctx context.Context) {
	if s := c.running(); s != nil {
		s.MeasureHistory(ctx)
	}
}

// Describe returns the store's part of the folder's status. If the rounds do not run, it inspects the store first.
func (c *Client) Describe(ctx context.Context) (control.Store, error) {
	if c.running() == nil && c.InUse() {
		if err := c.inspect(ctx); err != nil {
			return control.Store{}, err
		}
	}
	status, err := c.c.Replica.Status(ctx)
	if err != nil {
		return control.Store{}, err
	}
	if status.Store == nil {
		return control.Store{}, errNone
	}
	return *status.Store, nil
}

// inspect gets the status of a store whose rounds do not run.
func (c *Client) inspect(ctx context.Context) error {
	select {
	case <-c.ready:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	u := c.current.Load()
	if u == nil || u.rounds != nil || u.broken != nil {
		return nil
	}
	s, b, err := c.newStore(u)
	if err != nil {
		c.current.Store(&use{access: u.access, broken: err})
		return nil
	}
	defer b.Close()
	status, err := s.Inspect(ctx)
	c.current.Store(&use{access: u.access, inspected: &status})
	return err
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
var progressKinds = map[string]string{"reading": "receive", "uploading": "upload", "checking": "check"}

// of returns the progress in a status, or nil.
func (p *pace) of(s storesync.Status, now time.Time) *control.Progress {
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
