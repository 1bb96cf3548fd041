package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"resonate/internal/folder"
	"resonate/internal/node/clone"
	"resonate/pkg/timers"
	"resonate/syncproto/sshconn"
)

// splitClone gives a folder a new node if its machine is a clone. A carried folder runs on any machine.
func splitClone(o Options) error {
	f := o.Folder
	state, err := folder.StateOf(f.Dir, f.StateHome)
	if err != nil || f.Fresh || !clone.Is(state, clone.ThisSystem()) || folder.IsPortable(f.Dir) || !folder.HasNode(f.Dir, f.StateHome) {
		return nil // Open reports what is wrong with the folder
	}
	place := folder.Options{Dir: f.Dir, StateHome: f.StateHome, ConfigHome: o.ConfigHome, RuntimeDir: f.RuntimeDir, Witness: f.Witness, Log: f.Log}
	if err := clone.Split(place, clone.ThisSystem()); err != nil {
		return fmt.Errorf("give the folder %s a new node: %w", f.Dir, err)
	}
	return nil
}

// clones is what a running node does if its machine is a clone, or may be one.
type clones struct{ n *Node }

const (
	cloneInterval   = 500 * time.Millisecond // between two looks, at first
	cloneSearchTime = time.Minute            // after that, it is addressInterval
)

// run introduces the node to the members, and has it opened again as a new one if they refuse its key as a copy.
func (c clones) run(ctx context.Context) error {
	n, began, introduced := c.n, time.Now(), false
	if !n.carried {
		if err := clone.Note(n.replica.State(), clone.ThisSystem()); err != nil {
			n.o.Folder.Log.Warn("cannot record this system, by which a clone would be recognised", "cause", err)
		}
	}
	isCopy := func(p sshconn.PeerState) bool { return sshconn.IsCopy(p.Err) }
	for interval := cloneInterval; !n.carried && clone.MayBe(n.replica.State()); {
		var err error
		if !introduced && !n.o.Joining { // a code has terms of its own
			introduced, err = c.introduce(ctx)
		}
		if err == nil && slices.ContainsFunc(n.mesh.Load().Peers(), isCopy) {
			if err = clone.NoteRefused(n.replica.State(), clone.InUse); err == nil {
				n.changeRole()
				break
			}
		}
		if err != nil {
			n.o.Folder.Log.Warn("cannot make this clone a member of its own", "cause", err, "remedy", "join it with a code")
			break
		}
		if time.Since(began) > cloneSearchTime {
			interval = addressInterval
		}
		if timers.Sleep(ctx, timers.UntilTick(interval)) != nil {
			break
		}
	}
	<-ctx.Done()
	return nil
}

// introduce takes the original's admission of this node to the members, unless that is done. An exchange of members
// is no session, so it does not disturb the original.
func (c clones) introduce(ctx context.Context) (done bool, err error) {
	n := c.n
	key, set, err := clone.Introduction(n.replica.State(), n.replica.Members())
	if key == nil || err != nil {
		return err == nil, err
	}
	n.mu.Lock()
	peers := n.peers
	n.mu.Unlock()
	visitor, err := newMemberSender(n.machines.store, n.replica.Node().String(), Routes{Peers: peers})
	if err != nil {
		return false, err
	}
	visitor.identity, visitor.set = key, set
	visitor.relayClient, visitor.Relay = n.relay.client.Load(), n.relayAddress() // the relay must not see that key
	visitor.deliver(ctx)
	n.mesh.Load().DialNow()
	return false, nil
}
