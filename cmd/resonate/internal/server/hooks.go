package server

import (
	"time"

	"resonate/control"
	"resonate/node"
	"resonate/replica"
)

// Instrument lets the test binary, running as a daemon, inject faults into file operations.
var Instrument = func(*replica.Options) error { return nil }

// NameWait is how long a rename, creation or removal in the mount waits for another machine's lock. The kernel blocks
// the directory meanwhile. Tests raise it, because their machine may stall.
var NameWait = time.Second

// LockerOf returns the node's lock service. Tests replace it with a table in memory.
var LockerOf = func(n *node.Node) control.Locker { return n.Locks() }
