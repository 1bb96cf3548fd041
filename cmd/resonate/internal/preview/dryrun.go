package preview

import (
	"context"
	"errors"
	"slices"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/farside"
	"resonate/control"
	"resonate/internal/survey"
	"resonate/node"
)

// An Outcome is what a sync with one peer would do.
type Outcome struct {
	Peer     string
	Counts   map[survey.Action]int
	Live     bool  // the daemon is syncing with the peer now; Counts has what is left, and no change was listed
	Err      error // why the peer could not be compared
	Optional bool  // it is not connected, and this node cannot dial it
}

// DryRun compares the folder with each of its peers, or with those at the named addresses. It calls change for each
// file that differs, and done after each peer.
func DryRun(ctx context.Context, s *config.Settings, h config.Homes, named []string, change func(survey.Change) error, done func(Outcome)) error {
	l, err := open(ctx, s, h)
	if err != nil {
		return err
	}
	defer l.close()
	here, err := l.list(ctx)
	if err != nil {
		return err
	}
	var status control.Status
	if l.daemon != nil {
		if status, err = l.daemon.Status(ctx); err != nil {
			return err
		}
	}
	for _, peer := range l.peers(named) {
		o := Outcome{Peer: peer.Name, Counts: map[survey.Action]int{}, Optional: len(peer.Addresses) == 0}
		compare := func(there survey.Listing) error {
			o.Peer = there.Name
			return survey.Compare(here, there, func(c survey.Change) error {
				if o.Counts[c.Action]++; c.Action == survey.Same {
					return nil
				}
				return change(c)
			})
		}
		o.Err = l.withRemote(ctx, peer, compare)
		if errors.As(o.Err, new(unreachable)) {
			o.fallBack(ctx, peer, status, compare)
		}
		if err := context.Cause(ctx); err != nil {
			return err
		}
		done(o)
	}
	return nil
}

// fallBack handles a peer that has sent no listing. The daemon may be connected to it, or it may be a machine with
// neither the program nor files.
func (o *Outcome) fallBack(ctx context.Context, peer node.Contact, status control.Status, compare func(survey.Listing) error) {
	for _, p := range status.Peers {
		if p.State == "connected" && (p.ID == peer.ID || slices.Contains(peer.Addresses, p.Address)) {
			o.Peer, o.Live, o.Err, o.Optional = p.Name, true, nil, false
			o.Counts[survey.Send], o.Counts[survey.Receive] = p.ToSend.Files, p.ToReceive.Files
			return
		}
	}
	if peer.ID == "" && node.IsLogin(peer.Name) {
		if facts, err := farside.Probe(ctx, peer.Name); err == nil && facts.Folder != farside.Full {
			o.Err = compare(survey.Empty(peer.Name))
		}
	}
}
