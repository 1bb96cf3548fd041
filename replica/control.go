package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"resonate/control"
	"resonate/folder"
	"resonate/members"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/delivery"
	"resonate/replica/internal/loop"
	"resonate/replica/internal/progress"
	"resonate/watcher"
)

var _ control.Daemon = (*Replica)(nil)

// maxListed is how many held changes and problems a status lists.
const maxListed = 1000

// Status implements control.Daemon.
func (r *Replica) Status(ctx context.Context) (s control.Status, err error) {
	var network []control.Peer
	if r.o.Network != nil {
		s.Listen, network = r.o.Network()
	}
	err = r.loop.Do(ctx, func() { r.status(&s, network) })
	return s, err
}

func (r *Replica) status(s *control.Status, network []control.Peer) {
	root := r.tree.Root()
	id := r.folder.Marker.Folder
	s.Version, s.Node, s.NodeID, s.Started, s.PID = r.o.Version, r.self.Short(), r.self.String(), r.started, os.Getpid()
	s.Folder = control.Folder{Path: r.root.Name(), ID: fmt.Sprintf("%x", id.ID), Shared: id.Shared}
	s.Roots = control.Roots{State: root.State.String(), Content: root.Content.String()}
	s.Files, s.Directories, s.Symlinks, s.Bytes = root.Files, root.Dirs, root.Symlinks, root.Bytes
	s.Peers = r.peerList(network)
	if err := blockedAt(r, ""); err != nil {
		s.Blocked = err.Error()
		for i := range s.Peers {
			s.Peers[i].InSync = false
		}
	}
	s.Sites = r.sessions.Sites()
	r.sessions.Traffic(s)
	if s.Mode = r.o.Mode.String(); r.o.Witness {
		s.Mode = "witness"
	}
	s.Locks = r.permits.Warning()
	s.Paused = r.pause.Status()
	s.Held, s.HeldMore = cutTo(r.heldList(), maxListed)
	s.Untaken, s.UntakenMore = r.sessions.Untaken()
	problems := make([]control.Problem, 0, r.paths.count(troubled)+r.paths.count(partlyRefused))
	for _, path := range r.paths.sorted(troubled) {
		problems = append(problems, *r.at(path).problem)
	}
	for _, path := range r.paths.sorted(partlyRefused) {
		problems = append(problems, *r.at(path).refusal)
	}
	s.Problems, s.ProblemsMore = cutTo(problems, maxListed)
	s.Recovered = r.crash.Notices()
	s.Watch = r.watchStatus()
	s.Progress = r.progress()
	s.State = r.stateOf(s)
}

func cutTo[T any](list []T, most int) ([]T, int) {
	if len(list) <= most {
		return list, 0
	}
	return list[:most], len(list) - most
}

// stateOf sums up a status in a word.
func (r *Replica) stateOf(s *control.Status) string {
	connected, away := 0, 0
	inSync := true
	for _, p := range s.Peers {
		if p.State == "self" {
			continue
		}
		if p.State == "connected" {
			connected++
			inSync = inSync && p.InSync
		} else {
			away++
		}
	}
	switch {
	case r.pause.On():
		return "paused"
	case !r.scanned:
		return "scanning"
	case r.cluster.Forgotten(members.ID(r.self)):
		return "forgotten"
	case r.busy(reconcile.Holding):
		return "held"
	case connected == 0 && away == 0:
		return "alone"
	case connected == 0:
		return "no peer connected"
	case r.stuck(), s.Blocked != "" && !r.busy(flowing|comparing):
		return "waiting"
	case !inSync || r.uncertain() || r.reread.Len() > 0 || r.busy(unsettled|reconcile.AnyWork&^reconcile.Withheld):
		return "syncing"
	case r.busy(reconcile.Withheld):
		return "waiting"
	}
	return "in sync"
}

// stuck tells whether work is left between this node and its peers, and none of it can be done now. Then each incoming
// version has a reported problem, and each outgoing path is ignored here, so that peers must get it from others.
func (r *Replica) stuck() bool {
	if r.busy(reconcile.Hashing | reconcile.Publishing | reconcile.Settling | reconcile.Expected | comparing) {
		return false
	}
	left := r.paths.count(inbound)
	for _, p := range r.peers {
		if left += p.Unacked(); p.Queued() > 0 || !p.AllUnacked(r.ignoresKnown) {
			return false
		}
	}
	return left > 0
}

// peerList joins what the network knows of peers with what the sessions do.
func (r *Replica) peerList(network []control.Peer) []control.Peer {
	out := make([]control.Peer, 0, len(network))
	listed := make(map[string]bool)
	for _, n := range network {
		if n.ID != "" && listed[n.ID] {
			continue // two addresses of one node
		}
		if id, err := merkle.ParseNodeID(n.ID); err == nil {
			n.Name = r.nameKnown(id)
		}
		listed[n.ID] = true
		out = append(out, n)
	}
	for _, id := range sortedNodes(r.peers) {
		p := r.peers[id]
		at := slices.IndexFunc(out, func(c control.Peer) bool { return c.ID == id.String() })
		if at < 0 {
			out = append(out, control.Peer{ID: id.String(), Address: p.Link.Addr(), Since: p.Since})
			at = len(out) - 1
		}
		c := &out[at]
		c.State, c.Name, c.Error = "connected", p.Name, ""
		c.RTTMillis = float64(p.Link.RTT().Microseconds()) / 1000
		c.ClockAheadSeconds = int64(p.Skew.Much(time.Now()).Round(time.Second).Seconds())
		c.ToSend, c.ToReceive = r.workFor(p)
		c.SendsOnly, c.Witness, c.RootSent = p.SendOnly, r.sessions.IsWitness(p.ID), p.RootSent
		c.InSync = r.sessions.InSync(p) && c.ToSend.Files == 0 && c.ToReceive.Files == 0
	}
	return out
}

// workFor counts what is still to be sent to and received from a peer.
func (r *Replica) workFor(p *peer) (send, receive control.Work) {
	send = r.sessions.ToSend(p)
	for _, queue := range r.paths.queues() {
		for _, in := range queue {
			if slices.Contains(in.from, p) {
				receive.Files++
				receive.Bytes += in.theirs.Size
			}
			if b := in.bundle; b != nil && slices.Contains(b.from, p) {
				receive.Files += len(b.files)
				receive.Bytes += b.files.Bytes()
			}
		}
	}
	return send, receive
}

func (r *Replica) watchStatus() control.Watch {
	w := r.watcher.Status()
	out := control.Watch{
		Mode: watcher.Mechanism, Directories: w.Watched, Uncovered: w.Uncovered, Overflows: w.Overflows, Cause: w.Cause, Remedy: w.Remedy,
	}
	if w.Cause != "" && w.Remedy == "" {
		out.Remedy = "no action is needed: it is polled every few seconds"
	}
	if len(w.Uncovered) > 0 {
		out.Mode = "mixed"
	}
	if slices.Contains(w.Uncovered, ".") {
		out.Mode = "polling"
	}
	return out
}

// progress describes long work, or returns nil if there is none.
func (r *Replica) progress() *control.Progress {
	now := time.Now()
	awaited := func(path string) bool { return r.sessions.Awaits(path) || r.at(path).is(unpublished) }
	sending := progress.Sending(r.sessions.Progress(), r.blocks.Underway(now, awaited), now)
	if !r.scanned || r.filesUnread() >= progress.LongFiles && sending == nil {
		return progress.Scan(r.tree.Root(), r.filesUnread())
	}
	return cmp.Or(r.received.Report(r.arrived(), now), sending, r.reread.progress(now))
}

// arrived counts what has been received of the files that are not in place yet.
func (r *Replica) arrived() (p progress.Partial) {
	for s := range r.unrest(arriving, nil) {
		for _, in := range s.incoming {
			switch {
			case in.temp != "":
				p.Add(in.theirs.Size, in.theirs.Size)
			case in.fetching && in.job.IsLong():
				p.Add(in.job.There())
			}
		}
	}
	for _, s := range r.paths.with(beingPrefetched) {
		if p.Offered(s.prefetch.Entry, s.prefetch.since, s.is(inbound)); !s.is(inbound) {
			p.Add(s.prefetch.There())
		}
	}
	return p
}

// A waiter waits for all connected peers to have something.
type waiter struct {
	path   string
	most   bool      // more than half of the nodes are enough
	looked bool      // the disk was looked at for it
	since  time.Time // when all that it waits for had been published here; zero: not yet
}

// Wait implements control.Daemon.
func (r *Replica) Wait(ctx context.Context, path string) error {
	return r.wait(ctx, &waiter{path: path})
}

// WaitMajority implements control.Daemon.
func (r *Replica) WaitMajority(ctx context.Context, path string) error {
	return r.wait(ctx, &waiter{path: path, most: true})
}

func (r *Replica) wait(ctx context.Context, w *waiter) error {
	if err := r.mountLocks.FlushWatcher(ctx); err != nil {
		return waitEnded(ctx, err)
	}
	if err := r.loop.Do(ctx, func() {
		r.waiters++
		r.lookFor(w)
	}); err != nil {
		return waitEnded(ctx, err)
	}
	defer r.loop.Post(func() { r.waiters-- })
	var why error
	err := r.loop.AwaitEvery(ctx, 20*time.Millisecond, func() bool {
		if r.pause.On() {
			why = r.pause.Err()
			return true
		}
		why = r.missingFor(w)
		return why == nil
	})
	switch {
	case errors.Is(err, ErrStopped):
		return err
	case err != nil:
		return errors.Join(why, waitEnded(ctx, err))
	case why == nil:
		r.mountLocks.Settle(ctx)
	}
	return why
}

func waitEnded(ctx context.Context, err error) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return control.ErrTimeout
	}
	return err
}

// missingFor tells what a waiter still waits for; nil: nothing.
func (r *Replica) missingFor(w *waiter) error {
	covers := folder.Below(w.path)
	switch {
	case !r.scanned:
		return errors.New("the folder is still being scanned")
	case !w.since.IsZero():
	case !w.looked && (r.scans > 0 || len(r.rescan) > 0):
		return errors.New("the folder is still being compared with the index")
	case w.path == "" && r.reread.Len() > 0:
		return fmt.Errorf("the machine was not shut down cleanly: files are being read again, %d are left", r.reread.Len())
	case r.busyAt(unsent|reconcile.Settling, covers):
		return r.keptHere(covers)
	case r.uncertain():
		return errors.New("a disk write failed: recently written files are being read again")
	case r.busyAt(reconcile.Holding, covers):
		return errors.New("changes are held: resonate held approve, or resonate held revert")
	default:
		w.since = time.Now()
		for _, p := range r.peers {
			r.sessions.FlushHeld(p)
			r.sessions.Pump(p)
		}
	}
	switch {
	case len(r.peers) == 0 && (len(r.members) > 0 || r.expectsPeers()):
		return errors.New("no peer is connected")
	case len(r.peers) > 0 && !r.sessions.AnyAccepts():
		return errors.New("no connected peer accepts changes: all are send-only")
	}
	if err := blockedAt(r, w.path); err != nil {
		return fmt.Errorf("sync is blocked: %w", err)
	}
	return r.lacking(w)
}

// lacking names the peers that a waiter waits for; nil: none.
func (r *Replica) lacking(w *waiter) error {
	var lack, away []string
	have := 1 // this node
	for _, id := range sortedNodes(r.peers) {
		switch p := r.peers[id]; {
		case p.SendOnly || w.most && r.sessions.IsWitness(id):
		case r.delivery.Has(p, w.path, w.since):
			have++
		default:
			lack = append(lack, fmt.Sprintf("%s (%s)", p.Name, id.Short()))
		}
	}
	for _, id := range sortedNodes(r.members) {
		if r.peers[id] == nil && id != r.self && !r.sessions.IsWitness(id) {
			away = append(away, fmt.Sprintf("%s (%s, not connected)", r.nameKnown(id), id.Short()))
		}
	}
	all := have + len(lack) + len(away)
	switch {
	case w.most && delivery.IsMajority(have, all), !w.most && len(lack) == 0:
		return nil
	case w.most:
		return fmt.Errorf("%d of %d nodes are up to date; still waiting for: %s", have, all, strings.Join(append(lack, away...), ", "))
	case len(lack) == 1:
		return fmt.Errorf("peer %s is not up to date yet", lack[0])
	}
	return fmt.Errorf("peers %s are not up to date yet", strings.Join(lack, ", "))
}

// keptHere tells why changes that covers is true of are not sent yet. It names one, preferably one with a problem.
func (r *Replica) keptHere(covers func(string) bool) error {
	for path, p := range r.paths.with(troubled) {
		if p.is(changedHere|beingRead) && covers(path) {
			return fmt.Errorf("%s: %s", path, p.problem.Cause)
		}
	}
	for p := range r.unrest(unsent|reconcile.Settling, covers) {
		s := r.next(p.path, time.Now())
		if s.For == reconcile.ForCommand {
			return fmt.Errorf("%s was changed by a command under a lock: its changes are sent when it exits", p.path)
		}
		return fmt.Errorf("%s: %v", p.path, s)
	}
	return nil
}

func anyKey[K comparable, V any](m map[K]V, covers func(K) bool) bool {
	for path := range m {
		if covers(path) {
			return true
		}
	}
	return false
}

// expectsPeers tells whether the user has named any.
func (r *Replica) expectsPeers() bool {
	if r.o.Network == nil {
		return false
	}
	_, peers := r.o.Network()
	return len(peers) > 0
}

// Held implements control.Daemon.
func (r *Replica) Held(ctx context.Context) (out []control.Held, err error) {
	err = r.loop.Do(ctx, func() { out = r.heldList() })
	return out, err
}

// Approve implements control.Daemon.
func (r *Replica) Approve(ctx context.Context, paths []string) (n int, err error) {
	return loop.Call(ctx, r.loop, func() (int, error) { return r.approve(paths) })
}

// Revert implements control.Daemon.
func (r *Replica) Revert(ctx context.Context, paths []string) (n int, err error) {
	err = r.loop.Do(ctx, func() { n = r.revert(paths) })
	return n, err
}
