package preview

import (
	"context"
	"errors"
	"fmt"

	"resonate/internal/engine/inspect/dryrun"
	"resonate/internal/network/remotesetup"
	"resonate/internal/network/sshlogin"
	"resonate/internal/node"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/terminal"
)

// forgot reports whether the node that was met at an address is forgotten.
func (l *local) forgot(addr string) bool {
	m, _ := l.contacts.Member(l.contacts.Met(addr))
	return m.Forgotten
}

// mayReplace reports whether a new node at an address is accepted without a question. Forgetting the old one is not
// enough: the machine may be in other hands, and its address still in a configuration file.
func (c Contact) mayReplace(l *local, addr string) bool {
	return c.Yes || l.forgot(addr) && c.Settings.Given("peer")
}

// confirmReplaced asks whether a new node may take the place of the one that was met at an address.
func (c Contact) confirmReplaced(ctx context.Context, l *local, addr string) error {
	if c.mayReplace(l, addr) {
		return nil
	}
	changed := fmt.Errorf("the node at %s has changed, as after a new installation or with another disk", display.Name(addr))
	return c.confirm(ctx, failure.New("", changed, "nothing was synced; to accept the new node, add -yes"), "Sync with the new node? Nothing is deleted.")
}

// confirm returns refusal, unless a person answers the question with yes.
func (c Contact) confirm(ctx context.Context, refusal error, question string) error {
	if !c.attended() {
		return refusal
	}
	yes, err := terminal.Confirm(ctx, c.screen(), fmt.Sprintf("%v.\n%s [y/N] ", refusal, question))
	if err != nil || !yes {
		return errors.Join(err, refusal)
	}
	return nil
}

// isReplaced reports whether the node id needs the user's consent at an address. A member needs none.
func (l *local) isReplaced(addr, id string) bool {
	before := l.contacts.Met(addr)
	_, known := l.contacts.Member(id)
	return before != "" && before != id && !known
}

// accept lets the node id take the place of the one that was met at an address. That one stays a member: forgetting it
// cannot be undone, and it may only have moved.
func (c Contact) accept(l *local, addr, id string) error {
	if err := l.contacts.Accept(addr, id); err != nil {
		return err
	}
	out := c.screen().Out
	fmt.Fprintf(out, "accepted the new node at %s\n", display.Name(addr))
	if old, known := l.contacts.Member(l.contacts.Met(addr)); known && !old.Forgotten {
		fmt.Fprintf(out, "the old one is still a member; if it is gone for good, run on this machine: resonate peers forget %s -dir %s\n", old.ID, display.ShellPath(c.Settings.Dir))
	}
	return nil
}

// prepareAgain prepares an ssh:// address at which a node was met before.
func (c Contact) prepareAgain(ctx context.Context, l *local, addr string) error {
	ctx = sshlogin.NewContext(ctx, nil) // a connection to the node there would not outlast a question
	id, err := node.Identify(ctx, addr)
	confirmed := false
	if err != nil {
		facts, err := remotesetup.Probe(ctx, addr)
		if err != nil {
			return context.Cause(ctx) // without one, the node tries again and reports the failure
		}
		if confirmed, err = c.reinstall(ctx, l, addr, facts); err != nil {
			return err
		}
		if id, err = node.Identify(ctx, addr); err != nil {
			fmt.Fprintf(c.Console.Err, "resonate: cannot check whether the node at %s has changed: %s\n", display.Name(addr), display.Text(err.Error()))
			return context.Cause(ctx)
		}
	}
	if !l.isReplaced(addr, id) {
		return nil
	}
	if !confirmed {
		if err := c.confirmReplaced(ctx, l, addr); err != nil {
			return err
		}
	}
	if peer := stranger(addr); c.mustAsk(l, peer) {
		if err := c.confirmMerge(ctx, l, peer); err != nil {
			return err
		}
	}
	return c.accept(l, addr, id)
}

// stranger returns the contact for an address whose node is not known.
func stranger(addr string) node.Contact { return node.Contact{Name: addr, Addresses: []string{addr}} }

// reinstall provides the program and the folder, where a new installation lacks them. It reports whether it has created
// the folder, to which the user has then agreed.
func (c Contact) reinstall(ctx context.Context, l *local, addr string, facts remotesetup.Facts) (created bool, err error) {
	if !facts.HasProgram {
		if err := c.copyProgram(ctx, addr, facts); err != nil {
			return false, err
		}
	}
	// A machine that remembers a missing folder refuses to list it: its disk is not mounted.
	if facts.Folder != remotesetup.Missing || l.withRemote(ctx, stranger(addr), func(dryrun.Listing) error { return nil }) != nil {
		return false, nil
	}
	if err := c.confirmReplaced(ctx, l, addr); err != nil {
		return false, err
	}
	return true, c.makeFolder(ctx, addr)
}
