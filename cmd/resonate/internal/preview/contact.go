package preview

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"resonate/internal/daemon/config"
	"resonate/internal/engine/inspect/dryrun"
	"resonate/internal/folder/topdir"
	"resonate/internal/network/remotesetup"
	"resonate/internal/network/sshlogin"
	"resonate/internal/node"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/terminal"
)

// A Contact prepares the first contact with peers. It offers to copy this program to a machine that lacks it, and asks
// before two folders with files are merged.
type Contact struct {
	Settings *config.Settings // checked
	Homes    config.Homes
	Made     *topdir.New // the folder, if it was just created; it adopts the mode of a peer
	Console  terminal.Console
	Yes      bool // do both without asking
	Render   func(node.Preview) string
}

// ErrUnreachable is wrapped by the error for a peer that could not be asked for a preview, has another folder, or whose
// disk is absent.
var ErrUnreachable = errors.New("no preview")

// BeforeDaemon prepares the ssh:// peers. Without a terminal or Yes, it only accepts the successor of a forgotten node.
func (c Contact) BeforeDaemon(ctx context.Context) error {
	logins := slices.DeleteFunc(slices.Clone(c.Settings.Peers), func(addr string) bool { return !node.IsLogin(addr) })
	if len(logins) == 0 || !c.attended() && !c.Yes && !c.Settings.Given("peer") && !c.Made.Waits() {
		return nil
	}
	l, err := open(ctx, c.Settings, c.Homes, c.Console.Env)
	if err != nil {
		return err
	}
	defer l.close()
	if l.daemon != nil {
		return nil // the start fails, and says why
	}
	for _, peer := range l.peers(logins) {
		switch {
		case peer.ID == "" && (c.attended() || c.Yes):
			err = c.prepare(ctx, l, peer)
		case c.Made.Waits():
			facts, _ := remotesetup.Probe(ctx, peer.Name) // the node tries again, and reports the failure
			c.Made.Adopt(facts.Mode)
		case sshlogin.IsDisposable(ctx, peer.Name): // the node sets it up
		case peer.ID != "" && c.mayReplace(l, peer.Name): // a question would make each start wait for a login
			err = c.prepareAgain(ctx, l, peer.Name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// BeforeSync prepares the peers of one pass: those at the named addresses, or else all. It adds to checks what can go
// on while the folder's node starts. ctx must have a pool of logins.
func (c Contact) BeforeSync(ctx context.Context, named []string, checks *Checks) error {
	if err := node.RefusePortable(c.Settings.Dir, c.Settings.Fresh); err != nil {
		return err
	}
	l, err := open(ctx, c.Settings, c.Homes, c.Console.Env)
	if err != nil {
		return err
	}
	defer l.close()
	peers := slices.DeleteFunc(l.peers(named), func(peer node.Contact) bool { return len(peer.Addresses) == 0 })
	var known []string
	for _, peer := range peers {
		addr := peer.Addresses[0]
		isMet := node.IsLogin(addr) && l.contacts.Met(addr) != ""
		if isMet && sshlogin.IsDisposable(ctx, addr) { // the node sets it up
			continue
		}
		if isMet && l.shared() && l.daemon == nil {
			known = append(known, addr)
			continue
		}
		err := c.beforeSyncWith(ctx, l, peer)
		if err != nil && (len(peers) == 1 || !errors.As(err, new(absentError))) { // the pass reports an absent disk
			return err
		}
	}
	for _, addr := range known { // after all questions: the remote side does not wait long
		checks.start(ctx, l, addr, c.attended() || c.mayReplace(l, addr))
	}
	return nil
}

func (c Contact) beforeSyncWith(ctx context.Context, l *local, peer node.Contact) error {
	switch addr := peer.Addresses[0]; {
	case node.IsLocal(addr):
		return c.prepareLocal(ctx, l, addr)
	case node.IsLogin(addr) && l.contacts.Met(addr) == "":
		return c.prepare(ctx, l, peer)
	case node.IsLogin(addr) && (c.attended() || c.mayReplace(l, addr)):
		if err := c.prepareAgain(ctx, l, addr); err != nil || l.shared() {
			return err
		}
	}
	if c.mustAsk(l, peer) {
		return c.confirmMerge(ctx, l, peer)
	}
	return nil
}

// attended reports whether a person can see a question and answer it.
func (c Contact) attended() bool { return terminal.Is(c.Console.In) && terminal.Is(c.screen().Out) }

// screen returns the console on which to ask. Questions go to standard error if the output is redirected.
func (c Contact) screen() terminal.Console {
	screen := c.Console
	if !terminal.Is(screen.Out) {
		screen.Out = screen.Err
	}
	return screen
}

// mustAsk reports whether a sync with peer needs approval, if that has files of its own.
func (c Contact) mustAsk(l *local, peer node.Contact) bool {
	return !c.Yes && c.attended() && l.full() && (peer.ID == "" || !l.shared())
}

// prepare prepares the peer whose name is an ssh:// address at which no node was met yet.
func (c Contact) prepare(ctx context.Context, l *local, peer node.Contact) error {
	addr := peer.Name
	facts, err := remotesetup.Probe(ctx, addr)
	switch {
	case errors.Is(err, remotesetup.ErrWindows):
		return failure.New("sync with "+display.Name(addr), err, "pair without ssh: run resonate invite on one machine, and the command that it prints on the other")
	case errors.Is(err, remotesetup.ErrEndless):
		return failure.New("sync with "+display.Name(addr), err, "check the command of -via, or the login scripts there")
	case err != nil && (c.mustAsk(l, peer) || ctx.Err() != nil):
		return c.noPreview(addr, err)
	case err != nil:
		return nil // the node tries again, and reports the failure
	case l.sharesOther(facts.Shared): // a login would make the nodes members, and merge folders that were only just shared
		return failure.New("sync with "+display.Name(addr), otherFolderError{dryrun.ErrOtherFolder}, "check the address and the path")
	case !facts.HasProgram:
		if err := c.copyProgram(ctx, addr, facts); err != nil {
			return err
		}
	}
	c.Made.Adopt(facts.Mode)
	if facts.Syncthing {
		fmt.Fprintf(c.Console.Err, "resonate: %s was a Syncthing folder: that machine ignores what .stignore lists; "+
			"review the patterns there with: resonate ignore\n", display.Name(addr))
	}
	switch {
	case facts.Folder == remotesetup.Missing && !sshlogin.IsDisposable(ctx, addr):
		return c.makeFolder(ctx, addr)
	case facts.Folder == remotesetup.Full && c.mustAsk(l, peer):
		return c.confirmMerge(ctx, l, peer)
	}
	return nil
}

// isSettled reports whether the folder must keep its ID. Guests and devices do not make that final, but they would get
// the files of another folder too. With members, a provisional ID only means that there has been no session yet.
func (l *local) isSettled() bool {
	return l.shared() || l.folder != nil && len(l.contacts.SharedWith()) > 0 && len(l.contacts.List(nil)) == 0 && !l.contacts.HasStore()
}

// sharesOther reports whether this folder and a peer's are shared under different IDs. A zero ID is not shared.
func (l *local) sharesOther(id [16]byte) bool {
	return l.isSettled() && id != [16]byte{} && id != l.folder.Marker.Folder.ID
}

// An otherFolderError ends a pass like a peer that refuses the session.
type otherFolderError struct{ error }

func (otherFolderError) Unwrap() error { return ErrUnreachable }

func (c Contact) makeFolder(ctx context.Context, addr string) error {
	mode := topdir.ModeOf(c.Settings.Dir)
	if err := remotesetup.MakeFolder(ctx, addr, mode); err != nil {
		return failure.New("create the folder "+display.Name(addr), err, "create the directory above it first, or correct the path")
	}
	fmt.Fprintf(c.screen().Out, "created the folder %s\n", display.Name(addr))
	c.notePrivate(addr, mode)
	return nil
}

// notePrivate says if the folder that was created for a peer is private, because this one's mode is unknown.
func (c Contact) notePrivate(peer string, mode topdir.Mode) {
	if !mode.IsKnown() {
		fmt.Fprintf(c.Console.Err, "resonate: %s: %s\n", display.Name(peer), topdir.Private)
	}
}

func (c Contact) noPreview(peer string, err error) error {
	remedy := "nothing was synced"
	if !c.Yes {
		remedy += "; to go on without a preview, add -yes"
	}
	return failure.New("", fmt.Errorf("%w of the merge with %s: %w", ErrUnreachable, display.Name(peer), err), remedy)
}

// copyProgram copies this program to a machine that lacks it, if the user agrees.
func (c Contact) copyProgram(ctx context.Context, addr string, facts remotesetup.Facts) error {
	missing := fmt.Errorf("resonate is not installed on the machine of %s", display.Name(addr))
	program, err := remotesetup.Program(facts.Platform)
	switch {
	case err != nil:
		return failure.New("", missing, err.Error())
	case sshlogin.IsDisposable(ctx, addr):
	case !c.Yes && !c.attended():
		return failure.New("", missing, "install it there, or add -yes to copy this program to "+remotesetup.Target)
	case !c.Yes:
		question := fmt.Sprintf("%v.\nCopy this program to %s there? [y/N] ", missing, remotesetup.Target)
		if yes, err := terminal.Confirm(ctx, c.screen(), question); err != nil || !yes {
			return errors.Join(err, failure.New("", missing, "install it there, and try again"))
		}
	}
	fmt.Fprintf(c.screen().Out, "copying resonate to %s on the other machine\n", remotesetup.Target)
	if err := remotesetup.Copy(ctx, addr, program); err != nil {
		return failure.New("copy resonate to the machine of "+display.Name(addr), err, remotesetup.CopyRemedy(err))
	}
	return nil
}

// confirmMerge shows the preview and asks, if both folders have files and do not belong together yet.
func (c Contact) confirmMerge(ctx context.Context, l *local, peer node.Contact) error {
	var p node.Preview
	err := l.withRemote(ctx, peer, func(there dryrun.Listing) error {
		if l.shared() && there.Folder == fmt.Sprintf("%x", l.folder.Marker.Folder.ID) {
			return nil
		}
		p.Inviter = there.Name
		fmt.Fprintf(c.screen().Out, "comparing this folder with %s\n", display.Text(there.Name))
		here, err := l.list(ctx)
		if err != nil {
			return err
		}
		return dryrun.Compare(here, there, func(change dryrun.Change) error { count(&p, change); return nil })
	})
	failed, isRemote := errors.AsType[unreachable](err)
	switch {
	case isRemote && failed.member && l.shared():
		return nil
	case isRemote:
		return c.noPreview(peer.Name, err)
	case err != nil:
		return fmt.Errorf("compare with %s: %w", display.Name(peer.Name), err)
	case p.Here == 0 || p.Files == 0:
		return nil
	}
	yes, err := terminal.Confirm(ctx, c.screen(), c.Render(p)+"Merge the two folders? [y/N] ")
	if err == nil && !yes {
		err = errors.New("the folders were not merged")
	}
	return err
}

// maxExamples is how many paths of each kind a preview names.
const maxExamples = 10

// count adds a file to a preview, if the pass would sync it, or may.
func count(p *node.Preview, c dryrun.Change) {
	if c.Dir || c.Reason != "" && c.Action != dryrun.Unknown || c.To != "" {
		return
	}
	if c.There != nil {
		p.Files++
		p.Bytes += c.There.Size
	}
	if c.Here != nil {
		p.Here++
	}
	paths := &p.Compared.Differing
	switch {
	case c.Here == nil && c.Action != dryrun.Conflict:
		paths = &p.Compared.OnlyThere
	case c.There == nil && c.Action != dryrun.Conflict:
		paths = &p.Compared.OnlyHere
	case c.SameContent():
		p.Compared.Same++
		return
	}
	if paths.Count++; paths.Count <= maxExamples {
		paths.Examples = append(paths.Examples, c.Path)
	}
}
