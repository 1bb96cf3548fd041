package runner

import (
	"context"

	"resonate/internal/node"
	"resonate/pkg/sys/logind"
)

// systemBus is shared by the folders of a host.
var systemBus logind.Bus

// watchSleep prepares n for each sleep that the system announces, until ctx is done.
func (p *process) watchSleep(ctx context.Context, n *node.Node) error {
	if address := logind.SystemBus(p.env); address != "" {
		if err := systemBus.Watch(ctx, address, n.PrepareForSleep); ctx.Err() == nil {
			p.log.Debug("cannot prepare for sleeps of the machine", "cause", err)
		}
	}
	<-ctx.Done()
	return nil
}
