package node

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/statefile"
	"resonate/internal/network/machine"
	"resonate/pkg/sys/errkind"
)

const (
	// portWait is how long to wait for the folder's previous port, which a daemon that just exited may still hold.
	portWait = 3 * time.Second
	// portsNear is how many consecutive ports are tried before a random one. They are easier to open in a firewall, and
	// the system also uses its random ports for outgoing connections.
	portsNear = 32
)

// A portUse says whether a node has a port of its own.
type portUse int

const (
	ownPort    portUse = iota // it has
	sharedPort                // Options.Shared has the number of its port, and acts as that
	noPort                    // callers name it at Options.Shared
)

// choosePortUse applies the rule: a folder that has had a port, or whose user has chosen an address, keeps it.
func (n *Node) choosePortUse() portUse {
	p, port := n.o.Shared, n.o.Port
	if n.o.AnyPort {
		port = n.reach.port
	}
	switch {
	case p == nil:
		return ownPort
	case port == p.number():
		// Several folders may have had the port. It goes to one that other machines dial.
		yields := n.o.AnyPort && !n.reach.open && isDialledAt(n.o.Folder.StateHome, port)
		if !yields && p.owner.CompareAndSwap(nil, n) {
			return sharedPort
		}
	case n.o.AnyPort && port == 0 && n.o.Listen == "":
		return noPort
	}
	return ownPort
}

// openOwnPort opens the configured port. With AnyPort it opens the folder's previous port, or else the next free one.
// The caller holds ports.mu.
func (n *Node) openOwnPort() error {
	if !n.o.AnyPort {
		return n.listenOn(n.o.Port)
	}
	n.mu.Lock()
	r := n.reach
	n.mu.Unlock()
	home := n.o.Folder.StateHome
	choice := portChoice{states: filepath.Dir(n.replica.State()), wanted: n.o.Port, last: r.port}
	choice.reserved = choice.last == 0 && (isDialledAt(home, n.o.Port) || hostHas(home, n.o.Port))
	if n.o.Folder.OnePass {
		return n.openForPass(choice)
	}
	if err := choice.open(n.listenOn); err != nil {
		return err
	}
	port := portOf(n.endpoint)
	if taken := cmp.Or(choice.last, n.o.Port); port != taken {
		n.o.Folder.Log.Warn(fmt.Sprintf("port %d is in use: this folder uses port %d from now on, unless -port is set", taken, port))
	}
	if port == r.port {
		return nil
	}
	return n.remember(func(r *listenState) { r.port = port })
}

// openForPass opens the folder's port if that is free, and otherwise any. It stores neither, because a pass dials its
// peers. The caller holds ports.mu.
func (n *Node) openForPass(c portChoice) error {
	if !c.reserved {
		if err := n.listenOn(cmp.Or(c.last, c.wanted)); !errkind.Is(err, syscall.EADDRINUSE) {
			return err
		}
	}
	n.ports.interim.Store(true)
	return n.listenOn(0)
}

// A portChoice finds a port that the user has not set.
type portChoice struct {
	states       string // has the state directories of the user's nodes
	wanted, last int    // last is 0 if there was none
	reserved     bool   // another folder has wanted, though it may be stopped
}

// open calls listen with the last port, or else with the wanted one and those after it, until one is free.
func (c portChoice) open(listen func(port int) error) error {
	var err error = syscall.EADDRINUSE
	if !c.reserved {
		err = listen(cmp.Or(c.last, c.wanted))
	}
	for begun := time.Now(); c.last != 0 && errkind.Is(err, syscall.EADDRINUSE) && time.Since(begun) < portWait; {
		time.Sleep(portWait / 60)
		err = listen(c.last)
	}
	if !errkind.Is(err, syscall.EADDRINUSE) {
		return err
	}
	kept := keptPorts(c.states)
	for port := c.wanted; port < c.wanted+portsNear; port++ {
		if kept[port] && (port > c.wanted || c.reserved) {
			continue
		}
		if err := listen(port); !errkind.Is(err, syscall.EADDRINUSE) {
			return err
		}
	}
	return listen(0)
}

// isDialledAt reports whether other machines expect one of the user's folders at port, except those named. Unlike
// keptPorts it disregards the state of deleted folders, so that these do not block the default port. It looks at no
// other folder than one with that port, since a disk may hang.
func isDialledAt(stateHome string, port int, except ...string) bool {
	states := filepath.Dir(machine.Store{StateHome: stateHome}.Dir())
	for state, r := range reaches(states) {
		if dir := folder.PlaceOf(state); port != 0 && r.open && r.port == port && dir != "" && !slices.Contains(except, dir) {
			if current, _ := folder.StateOf(dir, stateHome); current == state { // else it is deleted, or has a new node
				return true
			}
		}
	}
	return false
}

// hostHas reports whether the user's Port has kept port, whether it is open or not.
func hostHas(stateHome string, port int) bool {
	r, err := loadReach(statefile.Reach, machine.Store{StateHome: stateHome}.Dir())
	return err == nil && port != 0 && r.port == port
}

// keptPorts returns the ports that the user's folders and Port have remembered, whether they are open or not.
func keptPorts(states string) map[int]bool {
	kept := map[int]bool{}
	for _, r := range reaches(states) {
		kept[r.port] = true
	}
	return kept
}

// reaches returns what the user's nodes and Port have stored, by state directory.
func reaches(states string) map[string]listenState {
	dirs, _ := os.ReadDir(states) // at worst a stopped folder has to take another port
	all := map[string]listenState{}
	for _, dir := range dirs {
		state := filepath.Join(states, dir.Name())
		if r, err := loadReach(statefile.Reach, state); err == nil {
			all[state] = r
		}
	}
	return all
}
