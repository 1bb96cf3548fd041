package main

import (
	"errors"
	"log/slog"
	"syscall"
	"time"

	"resonate/folder"
	"resonate/node"
	"resonate/reconcile"
	"resonate/replica"
)

// diskReserve is how many bytes of the disk the history leaves free.
const diskReserve = 1 << 30

// openNode opens the node that the settings describe.
func openNode(s *settings, h homes, version string, log *slog.Logger) (*node.Node, error) {
	o := node.Options{
		Folder: replica.Options{
			Dir: s.dir, Mode: s.mode, Partition: s.partition, Policy: s.conflict, KeepOwner: s.keepOwner, Lazy: s.mount.lazy, CacheSize: int64(s.mount.cache), Fresh: s.fresh, Witness: s.witness, Version: version,
			Site:       string(s.site),
			Burst:      reconcile.Burst{Files: s.hold.files, Share: s.hold.share},
			HistoryAge: time.Duration(s.historyAge), HistorySize: int64(s.historySize), DiskReserve: diskReserve,
			StateHome: h.state, RuntimeDir: h.runtime, Log: log,
		},
		ConfigHome: h.config, Listen: s.listen.host(), Port: int(s.port), AnyPort: s.anyPort(), Peers: s.peers,
		MaxSend: int64(s.maxSend), MaxRecv: int64(s.maxRecv), Discover: s.discover, MarkLocked: s.markLocked, Session: time.Duration(s.session),
	}
	if s.hold.off {
		o.Folder.Burst = reconcile.Burst{}
	}
	if err := instrument(&o.Folder); err != nil {
		return nil, err
	}
	n, err := node.Open(o)
	var port *node.ListenError
	if errors.As(err, &port) {
		remedy := "choose an address of this machine with -listen, and a port with -port"
		if errors.Is(err, syscall.EADDRINUSE) {
			remedy = "stop what uses it, or choose another with -port"
		}
		return nil, stateError{"", err, remedy}
	}
	var nested *folder.NestedError
	if errors.As(err, &nested) {
		return nil, stateError{"", errors.New(nested.Cause), nested.Remedy}
	}
	return n, err
}
