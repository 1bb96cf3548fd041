package node

import (
	"context"
	"sync"
	"time"
)

// stopTime is how long a node that stops works on its last changes and its locks. The replica saves its state
// afterwards, and Ubuntu kills a user's services five seconds into a shutdown.
const stopTime = 2500 * time.Millisecond

// SendLast implements control.Process.SendLast.
func (n *Node) SendLast(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, stopTime/2)
	defer cancel()
	_ = n.replica.SendDelayed(ctx, true) // the status counts the rest
}

// prepareForStop sends the delayed new files, gives back the node's locks, and uploads its last changes to the store.
func (n *Node) prepareForStop(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, stopTime)
	defer cancel()
	sending, sent := context.WithTimeout(ctx, stopTime/2)
	defer sent()
	_ = n.replica.SendDelayed(sending, false) // the next start sends the rest
	n.store.publish(ctx)
	var upload sync.WaitGroup
	defer upload.Wait()
	upload.Go(func() { n.store.client.FlushAtStop(ctx) })
	n.lockService.ReleaseAll()
	n.notes.Flush()
}
