package node

import (
	"context"
	"fmt"
	"io"
	"maps"

	"resonate/internal/folder/statefile"
	"resonate/internal/network/members"
	"resonate/internal/network/sshlogin"
	"resonate/pkg/text/quote"
)

// A machine that is installed again has a new node at its old address. The user's consent to that reaches the folder's
// node through a file, whether that node runs or not.

// Identify logs in at an ssh:// address, and returns the ID of the node there. The two do not become members.
func Identify(ctx context.Context, addr string) (id string, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, greetingTime, errSilentLogin)
	defer cancel()
	var g peerGreeting
	err = sshlogin.Peek(ctx, nodeRequest(addr), func(output io.Reader) (err error) {
		g, err = readGreeting(output)
		return err
	})
	if err != nil {
		return "", err
	}
	return g.key.ID().String(), nil
}

// Member returns the current or forgotten member with an ID.
func (c *Contacts) Member(id string) (members.Member, bool) {
	for _, m := range c.members {
		if m.ID.String() == id {
			return m, true
		}
	}
	return members.Member{}, false
}

// Accept lets the node with an ID take the place of the one that was met at an address, from the next start or pass on.
func (c *Contacts) Accept(addr, id string) error {
	accepted, err := loadReach(statefile.Accepted, c.state)
	if err != nil {
		return err
	}
	accepted.met[addr] = id
	return statefile.Accepted.Write(c.state, accepted.text())
}

// takeAccepted applies what Accept has stored.
func (n *Node) takeAccepted() error {
	accepted, err := loadReach(statefile.Accepted, n.replica.State())
	if err != nil || len(accepted.met) == 0 {
		return err
	}
	if err := n.remember(func(r *listenState) { maps.Copy(r.met, accepted.met) }); err != nil {
		return err
	}
	return statefile.Accepted.Remove(n.replica.State())
}

// errReplaced refuses the node id at an address where the node before was met.
func (n *Node) errReplaced(addr, id, before string) error {
	return fmt.Errorf("the node at this address has changed: %s instead of %s; if that is expected, as after a new installation, "+
		"accept it with: resonate sync %s -peer %s -yes", id, before, quote.ShellPath(n.o.Folder.Dir), quote.ShellWord(addr))
}
