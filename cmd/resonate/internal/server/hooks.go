package server

import (
	"time"

	"resonate/control"
	"resonate/node"
	"resonate/replica"
)

// Instrument is where the test binary, re-executed as a daemon, makes file operations fail. The program itself has
// nothing to add.
var Instrument = func(*replica.Options) error { return nil }

// NameWait is how long the change of a name in the mount waits for another machine's lock: the kernel stops the
// directory meanwhile. The test binary waits longer, as its machine may stall.
var NameWait = time.Second

// LockerOf returns what a node offers of the cluster's locks. The test binary can have it return a table in memory.
var LockerOf = func(n *node.Node) control.Locker { return n.Locks() }
