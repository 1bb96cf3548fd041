package preview

import (
	"context"
	"errors"
	"sync"

	"resonate/internal/network/remotesetup"
	"resonate/internal/network/sshlogin"
	"resonate/internal/node"
)

// Checks log in at the ssh:// addresses of known peers, while the folder's node starts. That node then uses the same
// logins, but not one at which the user has yet to accept another node. The zero value has none.
type Checks struct {
	running  sync.WaitGroup
	deciding sync.WaitGroup // those that may lead to a question

	mu      sync.Mutex
	changed []string // the addresses that need one
}

// ErrChanged means that a peer's machine is not as it was. The pass must end, and start again after Contact.Resolve.
var ErrChanged = errors.New("the node at an ssh:// address has changed")

// start begins the check of an address. ctx must have a pool of logins. Unless asks is set, the folder's node reports
// whatever is wrong there.
func (k *Checks) start(ctx context.Context, l *local, addr string, asks bool) {
	release := sshlogin.FromContext(ctx).Hold(addr)
	if asks {
		k.deciding.Add(1)
	}
	k.running.Go(func() {
		if asks {
			defer k.deciding.Done()
		}
		id, err := node.Identify(ctx, addr)
		if differs := err == nil && l.isReplaced(addr, id) || err != nil && remotesetup.LoggedIn(err); !differs || !asks {
			release()
			return
		}
		k.mu.Lock()
		defer k.mu.Unlock()
		k.changed = append(k.changed, addr)
	})
}

// Await waits for the checks that may lead to a question. It returns ErrChanged if one does.
func (k *Checks) Await() error {
	if k.deciding.Wait(); len(k.changed) > 0 {
		return ErrChanged
	}
	return nil
}

// Wait waits for all checks. They end with their context.
func (k *Checks) Wait() { k.running.Wait() }

// Resolve asks the questions after ErrChanged. It ends the logins of ctx first.
func (c Contact) Resolve(ctx context.Context, k *Checks) error {
	sshlogin.FromContext(ctx).Close()
	l, err := open(ctx, c.Settings, c.Homes, c.Console.Env)
	if err != nil {
		return err
	}
	defer l.close()
	for ; len(k.changed) > 0 && err == nil; k.changed = k.changed[1:] {
		err = c.prepareAgain(ctx, l, k.changed[0])
	}
	return err
}
