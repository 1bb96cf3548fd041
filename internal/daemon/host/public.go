package host

import (
	"context"
	"net"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/network/portmap"
)

// A publicAddress is where the internet reaches the host's port.
type publicAddress struct {
	options portmap.Options
	port    *port
	listener
}

func (p *publicAddress) close() {
	if p != nil {
		p.end()
	}
}

// changePublic follows the setting and the port, without reopening the folders. After a change it waits for the
// router's answer, so that the command can show it. A host that starts does not wait.
func (h *host) changePublic(next config.Machine) {
	dir, at := h.Homes.Store().Dir(), h.port.shared.Addr().(*net.TCPAddr).AddrPort()
	o := portmap.Options{Setting: next.Public, Dir: dir, Router: portmap.Allowed(dir), Port: at.Port(), Log: h.log}
	if ip := at.Addr().Unmap(); next.Listen != "" && !ip.IsUnspecified() {
		o.Listen = ip
	}
	before, ready, announce := h.public, make(chan struct{}), h.port.shared.Announce
	if before != nil && before.options == o && before.port == h.port {
		return
	}
	before.close()
	h.public = &publicAddress{o, h.port, h.begin(func(ctx context.Context) error {
		portmap.Run(ctx, o, func() { close(ready) }, announce)
		return nil
	})}
	if before != nil {
		<-ready
	}
}

// ClosePublic tries to close the port that a killed host has left open in the router, unless a host is running.
func ClosePublic(ctx context.Context, h config.Homes) {
	if dir := h.Store().Dir(); portmap.IsOpen(dir) {
		if lock, err := tryLock(h); err == nil {
			defer lock.Close()
			portmap.Close(ctx, dir)
		}
	}
}

// PublicAddress returns the public address of a machine whose user has asked for one. Only a running host has it.
func PublicAddress(ctx context.Context, h config.Homes) control.Public {
	if _, err := Of(h).Status(ctx); err != nil {
		return control.Public{Error: "no folder runs in the background; start one with: resonate start DIR"}
	}
	return control.Public(portmap.Read(h.Store().Dir()))
}
