package preview

import (
	"context"
	"errors"
	"slices"

	"resonate/internal/control"
	"resonate/internal/daemon/runner"
	"resonate/internal/engine/inspect/dryrun"
	"resonate/internal/network/remotesetup"
	"resonate/internal/node"
)

// An Outcome is what a sync with one peer would do.
type Outcome struct {
	Peer     string
	Changes  []dryrun.Change // without the files that are the same
	Counts   map[dryrun.Action]int
	Notes    []string // what the lists leave unknown
	Live     bool     // the daemon is syncing with the peer now; Counts has what is left, and no change was listed
	Err      error    // why the peer could not be compared
	Optional bool     // it is not connected, and this node cannot dial it
}

// DryRun calls done with the outcome for each peer of the folder, or for those at the named addresses.
func DryRun(ctx context.Context, f *runner.Folder, env func(string) string, named []string, done func(Outcome)) error {
	l, err := open(ctx, f.Settings, f.Homes, env)
	if err != nil {
		return err
	}
	defer l.close()
	var status control.Status
	if l.daemon != nil {
		if status, err = l.daemon.Status(ctx); err != nil {
			return err
		}
	}
	hasStore := l.contacts.HasStore()
	if hasStore && len(named) == 0 {
		defer done(Outcome{Peer: node.StoreName, Err: errStore, Optional: true})
	}
	for _, peer := range l.peers(named) {
		here, err := l.list(ctx)
		if err != nil {
			return err
		}
		o := Outcome{Peer: peer.Name, Counts: map[dryrun.Action]int{}, Optional: len(peer.Addresses) == 0}
		if s := f.Settings; s.Given("mode") && s.Mode.String() != here.Mode {
			o.Notes = append(o.Notes, "here: the running node has the mode "+here.Mode+", and so has this list")
		}
		if hasStore {
			o.Notes = append(o.Notes, errStore.Error()+"; a sync may bring further changes from it")
		}
		compare := func(there dryrun.Listing) error { return o.compare(here, there) }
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

var errStore = errors.New("a dry run does not read the store")

// compare fills in the outcome from two listings.
func (o *Outcome) compare(here, there dryrun.Listing) error {
	o.Peer = there.Name
	for _, note := range here.Notes {
		o.Notes = append(o.Notes, "here: "+note)
	}
	for _, note := range there.Notes {
		o.Notes = append(o.Notes, "there: "+note)
	}
	return dryrun.Compare(here, there, func(c dryrun.Change) error {
		if o.Counts[c.Action]++; c.Action != dryrun.Same {
			o.Changes = append(o.Changes, c)
		}
		return nil
	})
}

// fallBack handles a peer that has sent no listing. The daemon may be connected to it, or it may be a machine with
// neither the program nor files.
func (o *Outcome) fallBack(ctx context.Context, peer node.Contact, status control.Status, compare func(dryrun.Listing) error) {
	for _, p := range status.Peers {
		if p.State == "connected" && (p.ID == peer.ID || slices.Contains(peer.Addresses, p.Address)) {
			o.Peer, o.Live, o.Err, o.Optional = p.Called(), true, nil, false
			o.Counts[dryrun.Send], o.Counts[dryrun.Receive] = p.ToSend.Files, p.ToReceive.Files
			return
		}
	}
	if peer.ID == "" && node.IsLogin(peer.Name) {
		switch facts, err := remotesetup.Probe(ctx, peer.Name); {
		case err != nil:
		case facts.NoParent:
			o.Err = errNoParent
		case facts.Folder != remotesetup.Full:
			o.Err = compare(dryrun.Empty(peer.Name))
		}
	}
}
