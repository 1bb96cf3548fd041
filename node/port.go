package node

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"resonate/folder"
	"resonate/syncproto/sshconn"
)

const (
	// portWait is how long to wait for the folder's previous port, which a daemon that just exited may still hold.
	portWait = 3 * time.Second
	// portsNear is how many consecutive ports are tried before a random one. They are easier to open in a firewall, and
	// the system also uses its random ports for outgoing connections.
	portsNear = 32
)

// listen opens the configured port. With AnyPort it opens the folder's previous port, or else the next free one.
func (n *Node) listen(c sshconn.Config) (*sshconn.Endpoint, error) {
	if !n.o.AnyPort {
		return sshconn.Listen(n.listenAt(), c)
	}
	wanted, last := n.o.Port, n.reach.port
	n.o.Port = cmp.Or(last, wanted)
	var e *sshconn.Endpoint
	var err error = syscall.EADDRINUSE
	reserved := last == 0 && n.isDialledAt(wanted)
	if !reserved {
		e, err = sshconn.Listen(n.listenAt(), c)
	}
	for begun := time.Now(); last != 0 && errors.Is(err, syscall.EADDRINUSE) && time.Since(begun) < portWait; {
		time.Sleep(portWait / 60)
		e, err = sshconn.Listen(n.listenAt(), c)
	}
	kept := n.keptPorts()
	for i := 0; i <= portsNear && errors.Is(err, syscall.EADDRINUSE); i++ {
		if n.o.Port = wanted + i; i == portsNear {
			n.o.Port = 0
		} else if kept[n.o.Port] && (i > 0 || reserved) {
			continue
		}
		e, err = sshconn.Listen(n.listenAt(), c)
	}
	if err != nil {
		return nil, err
	}
	if tcp, ok := e.Addr().(*net.TCPAddr); ok {
		n.o.Port = tcp.Port
	}
	if n.o.Port == last {
		return e, nil
	}
	if taken := cmp.Or(last, wanted); n.o.Port != taken {
		n.o.Folder.Log.Warn(fmt.Sprintf("port %d is in use: this folder uses port %d from now on, unless -port is set", taken, n.o.Port))
	}
	if err := n.remember(func(r *reach) { r.port = n.o.Port }); err != nil {
		return nil, errors.Join(err, e.Close())
	}
	return e, nil
}

// isDialledAt reports whether other machines expect one of the user's folders at port. Unlike keptPorts it disregards
// the state of deleted folders, so that these do not block the default port.
func (n *Node) isDialledAt(port int) bool {
	home := n.o.Folder.StateHome
	return port != 0 && slices.ContainsFunc(folder.Folders(home), func(dir string) bool {
		state, err := folder.StateOf(dir, home)
		if err != nil {
			return false
		}
		r, err := loadReach(filepath.Join(state, reachFile))
		return err == nil && r.open && r.port == port
	})
}

// keptPorts returns the ports that the user's folders have remembered, whether their daemons run or not.
func (n *Node) keptPorts() map[int]bool {
	home := filepath.Dir(n.replica.State())
	states, _ := os.ReadDir(home) // at worst a stopped folder has to take another port
	kept := map[int]bool{}
	for _, state := range states {
		if r, err := loadReach(filepath.Join(home, state.Name(), reachFile)); err == nil {
			kept[r.port] = true
		}
	}
	return kept
}
