package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
	"resonate/internal/folder"
	"resonate/internal/folder/topdir"
	"resonate/internal/network/members"
	"resonate/internal/network/offers"
	"resonate/internal/network/portmap"
	"resonate/internal/network/relay"
	"resonate/pkg/sys/errkind"
	"resonate/pkg/text/quote"
	"resonate/syncproto"
	"resonate/syncproto/sshconn"
)

// A Preview describes the merge that a join would cause. The folders become their union, and nothing is deleted.
type Preview struct {
	Inviter  string // name
	Files    int    // in the inviter's folder
	Bytes    int64
	Here     int // files and symbolic links here
	Held     int // further paths here, which are held and therefore not compared: in a receive-only folder, all new ones
	Compared Comparison
	// Yields says that the inviter's files keep their names, and those that differ here become conflict copies.
	// Otherwise they are ordinary conflicts.
	Yields bool
	// Returns says that this node has the index of an earlier member, so it knows which side has changed a file.
	Returns  bool
	ReadOnly bool // this node becomes a guest: it sends nothing, and files that differ here go to its history
}

// Join joins the cluster of the node that created the code, and returns the label of the node at addr. That is the
// maker's HOST:PORT or relay, or for a reusable code any member's HOST:PORT. Run must be running; Join waits for the
// first scan. If the local folder is not empty, it calls decide. If that returns false, nothing changes, and the code
// stays valid.
func (n *Node) Join(ctx context.Context, addr string, code members.Code, decide func(Preview) (bool, error)) (string, error) {
	if relay.IsAddress(addr) {
		return n.joinByRelay(ctx, addr, code, decide)
	}
	return n.join(ctx, sshconn.TCP(addr), code, decide)
}

// JoinThrough is Join over a connection that dial makes. name stands for its address in messages.
func (n *Node) JoinThrough(ctx context.Context, name string, dial func(context.Context) (net.Conn, error), code members.Code, decide func(Preview) (bool, error)) (string, error) {
	return n.join(ctx, sshconn.Address{Name: name, Dial: dial}, code, decide)
}

func (n *Node) join(ctx context.Context, at sshconn.Address, code members.Code, decide func(Preview) (bool, error)) (string, error) {
	if err := scanShown(ctx, n.replica, func(p control.Progress) error { logScan(n.o.Folder.Log, "scanning this folder", p); return nil }); err != nil {
		return "", err
	}
	addr := at.Name
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, inviter, err := dialJoin(ctx, at, n.replica.Identity(), code)
	if errors.Is(err, sshconn.ErrMember) { // an earlier join succeeded, but this node stopped before it knew
		if isOwnFolder(n, inviter) { // or it needs no code
			if err := refuseFusion(n, inviter); err != nil {
				return "", fmt.Errorf("join at %s: %w", addr, err)
			}
		}
		n.mayBeMember.Store(true)
		return addr, n.joined(ctx, at, inviter, "", nil)
	}
	if err != nil {
		return "", joinFailed(err)
	}
	defer stream.Close()
	defer context.AfterFunc(ctx, func() { stream.Close() })()
	n.o.Folder.Log.Info("connected; waiting for the other machine to list its files", "addr", addr)
	t := newJoinConn(stream)
	welcome, err := n.previewJoin(ctx, t, inviter, decide)
	if err != nil {
		return "", fmt.Errorf("join at %s: %w", addr, err)
	}
	var admitted joinAdmission
	n.mayBeMember.Store(true)
	decision := joinDecision{Join: true, Replaces: n.predecessors(welcome.Absent)}
	if welcome.ReadOnly && n.machines.key != nil {
		decision.Proof, decision.Machine = n.replica.Members().Proof(n.machines.key.Private()), n.machines.store.Name()
	}
	err = t.send(decision)
	if err == nil {
		err = t.receive(&admitted)
	}
	if err == nil && admitted.Refused != "" {
		err = errors.New(admitted.Refused)
	}
	if err != nil {
		return "", fmt.Errorf("join at %s: %w", addr, err)
	}
	err = n.joined(ctx, at, inviter, welcome.Name, admitted.Members)
	n.learnMachines()
	return cmp.Or(n.replica.Members().Label(inviter.ID()), welcome.machine()), err
}

// MayHaveJoined reports whether a call of Join got far enough for the inviter to admit this node. If so, the code may
// be used up, and a failed Join can only be repeated by this same node.
func (n *Node) MayHaveJoined() bool { return n.mayBeMember.Load() }

var errNotInviter = errors.New("the invitation code does not match the machine at that address")

// A JoinError reports that the inviter is unreachable or refuses, with a remedy.
type JoinError struct {
	error
	Remedy string // "" if the error includes it
}

func (e *JoinError) Unwrap() error { return e.error }

// joinFailed adds a remedy to an error of DialJoin.
func joinFailed(err error) error {
	e := &JoinError{error: err}
	var network net.Error
	switch {
	case errors.Is(err, errNotInviter):
		e.Remedy = "check the address, each letter of the code, and that the folder is running there; " +
			"a public address leads to one machine, so invite on that one; a reusable code may also have ended"
	case errors.Is(err, sshconn.ErrUninvited):
		e.Remedy = "compare it with the code on the inviting machine, or create a new one there: resonate invite"
	case errors.Is(err, relay.ErrAbsent):
		e.Remedy = "check the code, and that resonate status on the inviting machine shows this relay as connected"
	case errkind.Is(err, syscall.ECONNREFUSED):
		e.Remedy = "check that the daemon is running there, and the port that resonate invite printed"
	case errors.As(err, &network):
		e.Remedy = "check the address, and that no firewall is in the way; if the inviting machine is in another " +
			"network, run there: " + portmap.Command + ", and invite again (or see resonate help relay)"
	}
	return e
}

// ErrDeclined means that the user declined the join after the preview.
var ErrDeclined = errors.New("not joined: nothing was changed")

// Errors of a Join that only a new node can repeat with success.
var (
	ErrOtherFolder = errors.New("two folders that are shared separately cannot be merged")
	ErrForgotten   = sshconn.ErrForgotten
)

// refuseFusion is called before n joins a folder with another ID, by way of the node or store with a key. It
// fails if anybody has access to this folder, who would get the files of that one. But the ID of a member that has
// had no session yet is provisional, so a fellow member has the same folder anyway.
func refuseFusion(n *Node, through members.Key) error {
	if n.replica.Members().Is(through) {
		return nil
	}
	c, err := ReadContacts(n.replica.State(), "")
	if err != nil {
		return err
	}
	if names := c.SharedWith(); len(names) > 0 {
		return fmt.Errorf("%s is already shared with %s, and %w", quote.ShellPath(n.o.Folder.Dir), strings.Join(names, ", "), ErrOtherFolder)
	}
	return nil
}

// isOwnFolder reports whether a key is that of one of this user's folders on this machine.
func isOwnFolder(n *Node, key members.Key) bool {
	list, err := sshconn.ParseAuthorizedKeys([]byte(sshconn.AuthorizedKey(key)))
	return err == nil && n.trust.Check(list[0].Key) == nil
}

// previewJoin sends the hello, and computes the preview.
func (n *Node) previewJoin(ctx context.Context, t *joinConn, inviter members.Key, decide func(Preview) (bool, error)) (w joinWelcome, err error) {
	status, err := n.replica.Status(ctx)
	if err != nil {
		return w, err
	}
	here, held := status.Files+status.Symlinks, len(status.Held)+status.HeldMore
	err = t.send(joinHello{
		Protocol: joinProtocol, Software: status.Version, Name: n.replica.Name(), Folder: status.Folder.ID, Shared: status.Folder.Shared, List: here+held > 0,
		Release: syncproto.Release,
	})
	if err == nil {
		w, err = n.readWelcome(t)
	}
	if err == nil {
		err = checkRelease(w.machine(), w.Release)
	}
	if err == nil && w.Folder != "" && w.Folder != status.Folder.ID { // an early refusal has no ID
		err = refuseFusion(n, inviter)
	}
	switch {
	case err != nil:
		return w, err
	case (w.Shared || w.ReadOnly) && status.Folder.Shared && w.Folder != status.Folder.ID:
		return w, ErrOtherFolder
	case w.Refused != "":
		return w, errors.New(w.Refused)
	case isGuest(n.replica.Members()): // the members that it knows would go on treating it as one
		return w, ErrOtherFolder
	}
	n.o.Made.Adopt(w.Mode)
	offers.ReportSize(ctx, status.Folder.Path, offers.Size{Files: here, Bytes: status.Bytes}, offers.Size{Files: w.Files, Bytes: w.Bytes, AtLeast: w.AtLeast})
	if here+held == 0 {
		return w, nil
	}
	p := Preview{Inviter: w.machine(), Files: w.Files, Bytes: w.Bytes, Here: here, Held: held, ReadOnly: w.ReadOnly}
	set := n.replica.Members()
	p.Returns = !p.ReadOnly && set.Inherited(set.Key().ID(), nil)
	p.Yields = !p.ReadOnly && !p.Returns && n.replica.YieldsOnJoin()
	theirs := func() (page control.TreePage, err error) { err = t.receive(&page); return page, err }
	if p.Compared, err = compareTrees(treePages(ctx, n.replica), theirs); err != nil {
		return w, err
	}
	yes, err := decide(p)
	if err == nil && !yes {
		err = errors.Join(ErrDeclined, t.send(joinDecision{}))
	}
	return w, err
}

// joined stores the inviter and its members, and starts dialling them.
func (n *Node) joined(ctx context.Context, at sshconn.Address, inviter members.Key, name string, encoded []byte) error {
	if err := n.replica.YieldTo(ctx, inviter.ID()); err != nil { // before a session can begin
		return err
	}
	merge := func(set *members.Set) error {
		if isGuest(set) && set.Is(inviter) { // it has only been given another address
			return nil
		}
		if _, err := set.AdmitFrom(n.replica.MemberArrival(), inviter, members.FitName(name), time.Now()); err != nil {
			return err
		}
		list, err := members.Decode(encoded)
		if err == nil {
			_, err = set.Merge(list)
		}
		return err
	}
	err := n.machines.admitInviter(n.replica.Members(), inviter.ID(), func() error { return n.replica.ChangeMembers(ctx, merge) })
	if err != nil {
		return fmt.Errorf("import the members reported by %s: %w", at.Name, err)
	}
	if err := folder.Supersede(n.replica.State(), n.o.Folder.StateHome); err != nil {
		n.o.Folder.Log.Warn("cannot unlist this folder's previous node", "cause", err)
	}
	if at.Dial != nil { // a relay or a session is no address to dial
		return n.listenPublicly("", inviter)
	}
	n.dialMembers() // first: at a shared port, the mesh has to ask for the inviter by name
	return n.listenPublicly(at.Name, inviter)
}

// serveJoin serves a node that has presented an invitation's secret, and admits it if it confirms. If it declines or
// disconnects first, the code stays valid.
func (n *Node) serveJoin(ctx context.Context, key sshconn.PublicKey, remote net.Addr, s sshconn.Stream) error {
	defer context.AfterFunc(ctx, func() { s.Close() })()
	defer n.wake()
	_, ticket := n.tickets.of(keyOf(key))
	defer n.invitation.GiveBack(ticket)
	t := newJoinConn(s)
	readOnly := ticket != 0 && n.invitation.ForGuest() || n.offers.agent.IsReadOnly(keyOf(key))
	code, reusable := n.reusables.take(keyOf(key), remote)
	if reusable {
		readOnly = code.ReadOnly
	}
	hello, err := n.welcome(ctx, t, readOnly)
	if err != nil {
		return err
	}
	var decision joinDecision
	if err := t.receive(&decision); err != nil || !decision.Join {
		return err
	}
	if !readOnly { // before a predecessor is retired
		limit := replica.MaxWriters
		if reusable {
			limit = maxAuthors
		}
		if err := n.replica.ChangeMembers(ctx, func(*members.Set) error { return n.replica.CheckRoom(keyOf(key).ID(), limit) }); err != nil {
			return errors.Join(err, t.send(joinAdmission{Refused: err.Error()}))
		}
	}
	if err := n.redeem(keyOf(key), ticket, code, readOnly); err != nil {
		return t.send(joinAdmission{Refused: err.Error()})
	}
	name := members.FitName(hello.Name)
	if readOnly {
		err = n.sign(ctx, func(set *members.Set) (bool, error) {
			return set.AdmitGuest(code.Ephemeral, n.replica.GuestArrival(), keyOf(key), name, decision.Proof, decision.Machine, time.Now())
		})
	} else {
		if code.Ephemeral > 0 { // it cannot take the place of a voter, and its own predecessors expire
			decision.Replaces = nil
		}
		if err := n.retire(ctx, decision.Replaces); err != nil {
			n.o.Folder.Log.Warn("cannot retire the previous node of a machine that joins again", "cause", err)
		}
		err = n.sign(ctx, func(set *members.Set) (bool, error) {
			return set.AdmitEphemeral(code.Ephemeral, n.replica.MemberArrival(), keyOf(key), name, time.Now())
		})
	}
	if err != nil {
		return errors.Join(err, t.send(joinAdmission{Refused: err.Error()}))
	}
	n.o.Folder.Log.Info("joined", "name", n.replica.Members().Label(keyOf(key).ID()), "key", meshID(keyOf(key)).String(), "remote", remote.String())
	if err := t.send(joinAdmission{Members: n.replica.Members().EncodeFor(keyOf(key).ID())}); err != nil {
		return err
	}
	_ = s.CloseWrite()
	_, err = t.in.Discard(1) // wait until the other side has read everything, and closes
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return err
}

// welcome describes the folder to a joiner and, on request, lists its files.
func (n *Node) welcome(ctx context.Context, t *joinConn, readOnly bool) (hello joinHello, err error) {
	if err := t.receive(&hello); err != nil {
		return hello, err
	}
	if err := checkRelease(members.HostOf(hello.Name), hello.Release); err != nil {
		return hello, errors.Join(err, t.send(joinWelcome{Release: syncproto.Release, Refused: err.Error()}))
	}
	scanned := n.scanFor(ctx, t, hello)
	status, err := n.replica.Status(ctx)
	if err != nil {
		return hello, err
	}
	w := joinWelcome{
		Software: status.Version, Name: n.replica.Name(), Machine: n.machines.store.Name(), Folder: status.Folder.ID, Shared: status.Folder.Shared,
		Files: status.Files + status.Symlinks, Bytes: status.Bytes, AtLeast: !scanned, ReadOnly: readOnly, Release: syncproto.Release,
		Mode: topdir.ModeOf(n.o.Folder.Dir),
	}
	if !readOnly {
		w.Absent = n.absentNodes()
	}
	switch {
	case hello.Protocol != joinProtocol:
		w.Refused = fmt.Sprintf("%s uses version %d of the join protocol, and this node %d: install the same version of resonate on both", w.Machine, joinProtocol, hello.Protocol)
	case hello.Shared && w.Shared && hello.Folder != w.Folder:
		w.Refused = ErrOtherFolder.Error()
	}
	err = t.send(w)
	if w.Refused != "" {
		err = errors.Join(err, errors.New(w.Refused))
	}
	if err != nil || !hello.List {
		return hello, err
	}
	return hello, t.sendTree(treePages(ctx, n.replica))
}

const (
	scanInterval = 2 * time.Second // between two reports of a scan's progress

	// How long an inviter lets a joiner wait for its scan. Files that are not read by then are missing from the
	// preview.
	scanTimeout = 10 * time.Minute
)

// scanFor waits for the scan, sends a joiner the progress, and reports whether the scan has ended. A joiner that wants
// no list of files waits only briefly.
func (n *Node) scanFor(ctx context.Context, t *joinConn, hello joinHello) bool {
	maxWait, show := scanInterval/2, func(control.Progress) error { return nil }
	if hello.List {
		maxWait, show = scanTimeout, func(p control.Progress) error { return t.send(joinWelcome{Scanning: &p}) }
	}
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	return scanShown(ctx, n.replica, show) == nil // if the joiner has gone, the next write fails, too
}

// readWelcome reads the inviter's welcome, and logs the progress that it sends before that.
func (n *Node) readWelcome(t *joinConn) (joinWelcome, error) {
	for {
		var w joinWelcome
		if err := t.receive(&w); err != nil || w.Scanning == nil {
			return w, err
		}
		logScan(n.o.Folder.Log, "the other machine is scanning its folder", *w.Scanning)
	}
}
