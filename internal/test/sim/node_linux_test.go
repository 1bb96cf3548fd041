package sim

import (
	"cmp"
	"context"
	"encoding/hex"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/time/rate"

	"resonate/internal/engine/replica"
	"resonate/internal/network/members"
	"resonate/internal/node/storesync"
	"resonate/internal/node/userlocks"
	"resonate/internal/reconcile"
	"resonate/internal/store/storehistory"
	"resonate/internal/test/sim/kernel"
	"resonate/internal/test/sim/lockstep"
	"resonate/locking"
	"resonate/locking/lockservice"
	"resonate/pkg/fs/safefs"
)

// A node is a machine with one disk. The disk has the folder and the daemon's state.
type node struct {
	c     *cluster
	name  string
	site  string
	folds bool          // its disk takes FOO and foo for one name
	tick  time.Duration // of its disk's clock
	slow  time.Duration // how long a sync takes at most
	lazy  bool          // it runs with -lazy
	cache int64         // and with this -cache-size
	disk  *kernel.Disk
	dir   string // the folder
	traps []*trap
	calls int // of its daemons

	share        // in a mixed cluster
	noStore bool // it does not use the store of its cluster
	noATime bool // its disk records no reads
	alone   bool // it reaches no peer and no store

	metered   atomic.Bool   // all its connections are
	recvLimit *rate.Limiter // of all its block streams, in bytes; nil: none

	// Scenarios may set these.
	mode   replica.Mode             // of its next daemon
	policy reconcile.Policy         // likewise
	burst  reconcile.Burst          // likewise
	fault  func(safefs.Label) error // fails a file operation
	onCall func(kernel.Call)        // runs before each system call

	daemon      *daemon   // the last one that was started
	evicted     time.Time // when a daemon last evicted a file
	downUntil   time.Time
	ailingUntil time.Time // its disk is full or fails, so its daemon may give up
	full        bool
	failing     kernel.Faults
	backup      *backup
	historySize int64
	off         bool // it waits for its turn with the store
	hasFolderID bool // it has met the store, if there is one, so it may meet other nodes
	joined      bool // its state knows of the other nodes, and of their lock table
}

// A daemon is one run of the product on a node.
type daemon struct {
	replica     *replica.Replica     // nil: it has not opened the folder
	lockService *lockservice.Service // nil: the cluster has no locks
	locker      *userlocks.Locker    // nil: the cluster has no option "locker"
	store       *storesync.Store     // nil: the cluster has none
	process     *kernel.Process
	kernel      lockstep.Kernel
	ctx         context.Context // ends when it is asked to stop, or is killed
	stop        context.CancelFunc
	serving     bool
	ending      bool // it has been asked to stop, and may still be serving
	killed      bool

	storeHistory storehistory.Opener
}

// addNode starts one more node, and lays its cables.
func (c *cluster) addNode(s step) {
	n := &node{c: c, name: s.arg(0), site: s.option("site"), folds: s.has("folds"), noStore: s.has("nostore")}
	n.tick, n.slow = duration(s.option("tick")), duration(s.option("slow"))
	n.historySize, n.noATime = int64(number(s.option("history"))), s.has("noatime")
	n.setFlags(s)
	bare := ""
	if s.has("bare") {
		bare = "folder"
	}
	n.disk = c.kernel.Mount(n.name, kernel.DiskOptions{
		Tick: n.tick, FoldsNames: n.folds, RefusesColon: s.has("refuses"), ReusesInodes: s.has("reuses"),
		NoHardLinks: s.has("nolinks") || s.has("fat"), PositionalIDs: s.has("fat"), NoExchange: s.has("noexchange"),
		NoCTime: s.has("noctime"), NoATime: n.noATime, Bare: bare, MaxEvents: number(s.option("queue")),
	})
	n.dir = filepath.Join(n.disk.Path(), "folder")
	if from := s.option("copy"); from != "" {
		c.copyTree(c.node(from).dir, n.dir)
		c.ledger.markRoundUncertain(n)
	} else {
		c.must(os.Mkdir(n.dir, 0o755))
	}
	n.disk.Sync()
	if n.hasFolderID = c.bucket == nil; c.bucket != nil && c.bucket.turns {
		n.turnOthersOff(false)
		c.bucket.only = n
	}
	n.daemon = n.newDaemon()
	c.ledger.disturbed = true
	c.connect(n)
	c.nodes = append(c.nodes, n)
	c.running.Go(n.keepUp)
}

// setFlags sets the flags of the node's next daemon. Those that the step does not name get their defaults.
func (n *node) setFlags(s step) {
	n.lazy, n.cache, n.burst = s.has("lazy"), int64(number(s.option("cache"))), reconcile.DefaultBurst
	if files := s.option("burst"); files == "off" {
		n.burst = reconcile.Burst{}
	} else if files != "" {
		n.burst.Files = number(files)
	}
	n.c.must(n.mode.UnmarshalText([]byte(cmp.Or(s.option("mode"), "both"))))
	n.c.must(n.policy.UnmarshalText([]byte(cmp.Or(s.option("conflict"), "merge"))))
}

func (c *cluster) copyTree(from, to string) {
	tree, err := c.kernel.Snapshot(from)
	if c.must(err); err == nil {
		c.must(c.kernel.Restore(tree, to))
	}
}

// syncsOfAStart is how many syncs a daemon may wait for before it gives up a start in which one has failed.
const syncsOfAStart = 10

// keepUp starts the daemon again after each end, as a service manager does.
func (n *node) keepUp() {
	for {
		d := n.daemon
		var err error
		d.on(func() { err = n.run(d) })
		if d.ctx.Err() == nil {
			n.c.note("%s has ended by itself: %v", n.name, err)
			if time.Now().After(n.ailingUntil.Add(time.Second + syncsOfAStart*n.slow)) {
				n.c.fail("ended", "%s has ended by itself: %v", n.name, err)
				return
			}
			n.kill(time.Second)
		}
		d.kill()
		n.orphanLocks()
		for time.Now().Before(n.downUntil) && sleep(n.c.ctx.Done(), time.Until(n.downUntil)) {
		}
		for n.off && sleep(n.c.ctx.Done(), offPoll) {
		}
		if n.c.ctx.Err() != nil {
			return
		}
		n.c.note("%s starts", n.name)
		n.daemon = n.newDaemon()
	}
}

func (n *node) newDaemon() *daemon {
	d := new(daemon)
	d.ctx, d.stop = context.WithCancel(n.c.ctx)
	d.process = n.disk.Start(n.beforeCall)
	d.kernel = withPoller(n.c, d.process.Syscall)
	return d
}

// Time stands still while goroutines work. So a daemon pauses after some system calls, as long as they would take.
const (
	callsInRow = 100
	callTime   = 2 * time.Microsecond
)

// beforeCall is called before each system call of the daemon.
func (n *node) beforeCall(call kernel.Call) syscall.Errno {
	n.atCall()
	if n.onCall != nil {
		n.onCall(call)
	}
	switch n.calls++; {
	case call.Kind == kernel.Syncs && n.slow > 0:
		time.Sleep(upTo(n.slow))
	case n.calls%callsInRow == 0:
		time.Sleep(callsInRow * callTime)
	case oneIn(n.c.yieldEach):
		runtime.Gosched()
	}
	return 0
}

// beforeLabel is called before each labelled file operation of the daemon.
func (n *node) beforeLabel(l safefs.Label) {
	if l == "tick.probe" && n.tick > 0 { // the daemon spins until the disk's clock has ticked
		time.Sleep(min(n.tick/4, 10*time.Millisecond))
	}
	if l == "evict.move" {
		n.evicted = time.Now()
	}
	n.atLabel(l)
}

// on runs f as a part of the daemon's process.
func (d *daemon) on(f func()) { lockstep.On(d.kernel, f) }

// kill ends the process. Its goroutines still wind up, but nothing of them reaches a disk or a cable.
func (d *daemon) kill() {
	d.killed, d.serving = true, false
	d.process.Kill()
	d.stop()
}

// run is the daemon's main function. It puts together what package node does, without SSH.
func (n *node) run(d *daemon) (err error) {
	log, changed := n.log(d), make(chan struct{}, 1)
	d.replica, err = replica.Open(replica.Options{
		Dir: n.dir, StateHome: filepath.Join(n.disk.Path(), "state"), Site: n.site, Burst: n.burst, HistorySize: n.historySize,
		Mode: n.mode, Policy: n.policy, Lazy: n.lazy, CacheSize: n.cache, Log: log, NoShortcuts: *simNoShortcuts,
		MembersChanged: func() {
			select {
			case changed <- struct{}{}:
			default:
			}
		},
		Metered: func(replica.Link) bool { return n.metered.Load() },
		Met:     func(ctx context.Context, l replica.Link) { n.hasFolderID = true; d.met(ctx, l) },
		Fault: func(l safefs.Label) error {
			if !d.killed {
				n.beforeLabel(l)
			}
			if n.fault != nil {
				return n.fault(l)
			}
			return nil
		},
	})
	if err != nil {
		return err
	}
	runs := []func(context.Context) error{d.replica.Run}
	if n.lazy || n.c.locker { // as for a mount
		runs = append(runs, func(ctx context.Context) error { d.replica.EndHolds(ctx); return nil })
	}
	if n.c.bucket != nil && !n.noStore {
		rounds, err := n.c.bucket.open(n, d, log)
		if err != nil {
			d.replica.Close()
			return err
		}
		runs = append(runs, rounds)
	}
	if n.c.locks && !d.replica.IsGuest() {
		if d.lockService, err = n.openLockService(d, log); err != nil {
			d.replica.Close()
			return err
		}
		d.replica.UseLocks(d.lockService)
		runs = append(runs, d.lockService.Run)
		if n.c.locker {
			d.locker = userlocks.New(userlocks.Config{LockService: d.lockService, Replica: d.replica, Notes: userlocks.NewNotes(d.replica), Log: log})
			runs = append(runs, d.locker.ResumeBatches)
		} else {
			n.c.running.Go(d.dropBatches)
		}
	}
	if n.c.fleet != nil {
		runs = append(runs, n.c.fleet.watcher(n, d, changed, log).Run)
	}
	d.serving = d.ctx.Err() == nil // it may have been stopped or killed meanwhile
	ctx, end := context.WithCancelCause(d.ctx)
	defer end(nil)
	var parts sync.WaitGroup
	for _, run := range runs {
		parts.Go(func() { end(run(ctx)) })
	}
	parts.Wait()
	return context.Cause(ctx)
}

func (n *node) openLockService(d *daemon, log *slog.Logger) (*lockservice.Service, error) {
	r := d.replica
	var handBack func(context.Context, locking.RequestID)
	if n.c.locker {
		handBack = func(ctx context.Context, id locking.RequestID) {
			_ = d.locker.Unlock(ctx, hex.EncodeToString(id[:])) // else the lock has ended
		}
	}
	return lockservice.Open(replica.ConfigureLocks(r, lockservice.Config{
		Dir: filepath.Join(r.State(), "locks"), Node: locking.NodeID(r.Node()), Host: n.name, Log: log,
		Lends: n.site != "", Clock: func() (time.Duration, error) { return time.Hour + time.Since(n.c.begun), nil },
		HandBack: handBack, Abstains: func(id locking.NodeID) bool {
			m, _ := r.Members().Member(members.ID(id))
			return m.Disposable
		},
	}))
}

func (d *daemon) met(ctx context.Context, l replica.Link) {
	if l, direct := l.(*link); direct && d.lockService != nil {
		l.met = true
		d.lockService.ServePeer(ctx, locking.NodeID(l.Peer()), l.openLocks)
	}
}

// log returns the daemon's logger. It writes into the log of the run, until the daemon is killed.
func (n *node) log(d *daemon) *slog.Logger {
	if n.c.log == nil {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(daemonLog{n, d}, &slog.HandlerOptions{
		Level: slog.LevelDebug,
		ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey || a.Key == slog.LevelKey {
				return slog.Attr{}
			}
			return a
		},
	}))
}

type daemonLog struct {
	n *node
	d *daemon
}

func (l daemonLog) Write(line []byte) (int, error) {
	if !l.d.killed {
		l.n.c.note("    %s %s", l.n.name, line[:len(line)-1])
	}
	return len(line), nil
}

// read returns what a file of the folder holds; "" if there is none.
func (n *node) read(path string) string {
	text, _ := os.ReadFile(filepath.Join(n.dir, path))
	return string(text)
}
