package node

import (
	"context"
	"errors"
	"log/slog"
	"sync"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/network/machine"
	"resonate/internal/network/members"
	"resonate/syncproto/sshconn"
)

// errSuspended is what a suspended node is told. It names no other folder or machine.
var errSuspended = errors.New("this machine was removed from another folder, and is refused until the peer's user keeps it")

// suspension returns why a node is refused although it is not forgotten, with the remedy; or nil.
func (m *machines) suspension(node string) error {
	known, _ := m.store.Load() // followMachines reports the error
	return known.Refusal(node)
}

// refuseSuspended ends the sessions with the suspended members, and logs each change. It reports whether a member is
// no longer refused.
func (m *machines) refuseSuspended(set *members.Set, mesh *sshconn.Mesh, log *slog.Logger) (ended bool) {
	refused := map[members.ID]bool{}
	for _, member := range withGuests(set) {
		if member.Forgotten {
			continue
		}
		switch err := m.suspension(member.ID.String()); {
		case err != nil:
			mesh.Drop(meshID(member.Key), errSuspended)
			if refused[member.ID] = true; !m.refused[member.ID] {
				log.Warn(err.Error(), "peer", member.Label)
			}
		case m.refused[member.ID]:
			log.Info("a machine that was refused is accepted again", "peer", member.Label)
			ended = true
		}
	}
	m.refused = refused
	return ended
}

// RefreshMachines implements control.Cluster.
func (n *Node) RefreshMachines() {
	n.nameMembers()
	n.wake()
}

// RefreshFolders has the user's running folders act on the list of machines now. One that does not answer does so
// within a few seconds by itself.
func RefreshFolders(ctx context.Context, store machine.Store) {
	ctx, cancel := context.WithTimeout(ctx, connectTime)
	defer cancel()
	var calls sync.WaitGroup
	defer calls.Wait()
	for _, state := range folder.States(store.StateHome) {
		socket := neighbourSocket(state)
		if socket == "" {
			continue
		}
		calls.Go(func() {
			if client, err := control.Dial(ctx, socket); err == nil {
				_ = control.RefreshMachines(ctx, client)
				client.Close()
			}
		})
	}
}
