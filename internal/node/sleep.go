package node

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"resonate/internal/engine/replica"
	"resonate/pkg/timers"
)

// lastSendTime is how long a node waits before a sleep for its peers to get its changes. The locks need the rest of
// the time that the system allows.
const lastSendTime = 2 * time.Second

// PrepareForSleep sends the last changes to the peers and the store, and gives back the node's delegations and a sole
// vote. Programs keep their locks. It gives up when the network is gone, which is usually at once if NetworkManager
// runs. The caller must call woken after the sleep.
func (n *Node) PrepareForSleep(ctx context.Context) (woken func()) {
	n.o.Folder.Log.Info("the machine is about to sleep: sending the last changes, and releasing cached locks")
	online, end := context.WithCancelCause(ctx)
	var watching, upload sync.WaitGroup
	defer watching.Wait()
	defer end(nil)
	watching.Go(func() { end(awaitOffline(online, n.routed.Load())) })
	defer upload.Wait()
	upload.Go(func() {
		reachable := online
		if n.store.client.IsOnDisk() {
			reachable = ctx
		}
		n.store.publish(reachable)
		n.store.client.Flush(reachable)
	})
	if !n.lockService.Alone() {
		sending, cancel := context.WithTimeout(online, lastSendTime)
		defer cancel()
		if err := n.replica.WaitFor(sending, "", replica.ConnectedPeersOneWay); err != nil {
			n.o.Folder.Log.Info("some changes are synced only after the sleep", "cause", err)
		}
	}
	var stepBack func()
	stepped := make(chan struct{})
	go func() { // takes at most a second, and woken waits for it
		defer close(stepped)
		stepBack = n.lockService.Suspend()
	}()
	select {
	case <-stepped:
	case <-online.Done():
	}
	return func() {
		<-stepped
		stepBack()
		n.store.client.Wake()
	}
}

var errOffline = errors.New("the network is gone")

// offlinePoll is how often awaitOffline looks at the network.
const offlinePoll = 50 * time.Millisecond

// awaitOffline returns errOffline when the machine has no default route, and has just lost that or an address. A local
// network without a router does not count as gone. routed says that there was such a route a moment ago.
func awaitOffline(ctx context.Context, routed bool) error {
	before := activeAddresses()
	for {
		if len(routeSources()) > 0 {
			routed = true
		} else if now := activeAddresses(); routed || slices.ContainsFunc(before, func(a string) bool { return !slices.Contains(now, a) }) {
			return errOffline
		}
		if err := timers.Sleep(ctx, offlinePoll); err != nil {
			return err
		}
	}
}

// activeAddresses returns the addresses of the interfaces that are up, as far as the system tells.
func activeAddresses() (list []string) {
	interfaces, _ := net.Interfaces()
	for _, i := range interfaces {
		if i.Flags&net.FlagUp == 0 {
			continue
		}
		addresses, _ := i.Addrs()
		for _, a := range addresses {
			list = append(list, a.String())
		}
	}
	return list
}
