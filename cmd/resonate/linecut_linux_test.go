package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

var lineCuts = flag.Int("line-cuts", 3, "at how many points TestLineCuts cuts each kind of work")

// A cutWork is what a user does while the line fails. Its parts are scripts for a gitMachine.
type cutWork struct {
	name         string
	before, work string
	check        string // fails if the files are damaged. What it prints before the work, it must print after the cut
}

const cutPrelude = `
photo() { head -c $2 /dev/urandom >$1; git add $1; git commit -qm $1; }
history() { git init -q -b main --template=; for i in 1 2 3 4 5 6; do photo old$i 50000; done; git tag had; }
sql() { sqlite3 -bail db '.dbconfig no_ckpt_on_close on' "$@" >/dev/null; }
rows() { echo "insert into t select randomblob(16), $1, randomblob(500) from generate_series(1, 200)"; }
`

const (
	checkRepository = "git fsck --no-dangling >&2; git merge-base --is-ancestor had main; git rev-list --objects had"
	// The random keys make later rows move earlier ones to other pages. The second set of rows is only in the log.
	createDatabase = `sql 'pragma journal_mode=wal; create table t (id primary key, had, data) without rowid' "$(rows 1)" \
		'pragma wal_checkpoint(truncate)' "$(rows 1)"`
	// SQLite changes what it opens, so it gets a copy.
	checkDatabase = `t=$(mktemp -d -p "$SHARED"); cp db* $t; sqlite3 $t/db 'pragma integrity_check; select hex(id) from t where had'`
)

var cutWorks = []cutWork{
	{"commit", "history", "echo text >note; git add note; photo new 200000", checkRepository},
	{"gc", "history", "git gc -q", checkRepository},
	{"checkpoint", createDatabase, `sql "$(rows 0)" 'pragma wal_checkpoint(truncate)' "$(rows 0)"`, checkDatabase},
	{"checkpoint at close", createDatabase, `sqlite3 db "$(rows 0)"`, checkDatabase},
}

// Wherever the line is cut, git and SQLite find on the peer all that it had.
func TestLineCuts(t *testing.T) {
	level.E2E(t)
	needsPrograms(t, "git", "sqlite3")
	seed := level.Seed(t)
	for n, w := range cutWorks {
		t.Run(w.name, func(t *testing.T) {
			t.Parallel() // most of the time is spent waiting
			total := 0
			if !t.Run("uncut", func(t *testing.T) { total = w.run(t, "nobody", math.MaxInt) }) {
				return
			}
			random := rand.New(rand.NewPCG(seed, uint64(n)))
			for i := range *lineCuts {
				stopped, share := []string{"nobody", "peer", "writer"}[i%3], random.Float64()
				t.Run(fmt.Sprintf("at %.3f, %s stopped", share, stopped), func(t *testing.T) {
					t.Parallel()
					w.run(t, stopped, int(share*float64(total)))
				})
			}
		})
	}
}

// run does the work while the named daemon is stopped, and cuts the line after so many bytes. It returns how many the
// writer has sent.
func (w cutWork) run(t *testing.T, stopped string, bytes int) (sent int) {
	c := newCluster(t)
	writer, peer := c.add("writer"), c.add("peer")
	for _, d := range c.daemons { // so that they know no other way to each other
		d.args, d.state = []string{"-listen", "127.0.0.1"}, filepath.Join(c.root, "state-"+d.name)
	}
	shell := func(d *daemon, script string) string {
		return newGitMachine(t, d.dir, c.root, d.environment()).run(cutPrelude + script)
	}
	shell(writer, w.before)
	writer.start()
	line := startFuse(t, startProxy(t, slowLine, fmt.Sprint("127.0.0.1:", writer.lastPort())))
	peer.args = append(peer.args, "-peer", line.Addr().String())
	peer.start()
	c.mustAgree()
	had := shell(peer, w.check)

	off := map[string]*daemon{"writer": writer, "peer": peer}[stopped]
	if off != nil {
		off.stop()
	}
	line.allow(bytes)
	shell(writer, w.work)
	if off != nil {
		off.start()
	}
	c.until(time.Minute, func() error {
		if line.left() > 0 { // this time the work may need fewer bytes
			return writer.wait(time.Second)
		}
		return peer.restsAlone()
	})
	peer.stop()
	sent = bytes - line.left()
	t.Logf("sent %d bytes; cut: %v", sent, sent == bytes)
	if has := shell(peer, w.check); has != had {
		safety.Fatalf(t, "the check prints %d bytes, want the same %d as before: %.300s", len(has), len(had), has)
	}
	line.allow(math.MaxInt)
	peer.start()
	c.mustAgree()
	return sent
}

// restsAlone returns nil if the daemon has no peer, and nothing of the database left to apply.
func (d *daemon) restsAlone() error {
	s, err := d.status()
	if slices.ContainsFunc(s.Peers, func(p control.Peer) bool { return p.State == "connected" }) {
		return errors.New("a peer is still connected")
	}
	for _, path := range []string{"r/db", "r/db-wal"} {
		if why, err := d.client.Why(d.c.t.Context(), control.WhyQuery{Path: path}); err != nil || len(why.Incoming) > 0 {
			return fmt.Errorf("%s is still arriving: %v", path, err)
		}
	}
	return err
}

// A fuse is a proxy that closes its connections when its target has sent a number of bytes.
type fuse struct {
	net.Listener

	mu    sync.Mutex
	bytes int
	conns []net.Conn
}

// startFuse forwards connections to an address until the test ends.
func startFuse(t *testing.T, to string) *fuse {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &fuse{Listener: l, bytes: math.MaxInt}
	var wg sync.WaitGroup
	t.Cleanup(func() {
		l.Close()
		f.allow(0)
		wg.Wait()
	})
	wg.Go(func() {
		for near, err := l.Accept(); err == nil; near, err = l.Accept() {
			remote, err := net.Dial("tcp", to)
			if err != nil {
				near.Close()
				continue
			}
			f.update(func() { f.conns = append(f.conns, remote) })
			wg.Go(func() { f.carry(remote, near) })
			wg.Go(func() {
				defer remote.Close()
				_, _ = io.Copy(remote, near) // until either is closed
			})
		}
	})
	return f
}

func (f *fuse) carry(from, to net.Conn) {
	defer to.Close()
	buf := make([]byte, 16<<10)
	for n, err := from.Read(buf); err == nil; n, err = from.Read(buf) {
		f.update(func() {
			n = min(n, f.bytes)
			f.bytes -= n
		})
		if _, err := to.Write(buf[:n]); err != nil {
			return
		}
	}
}

// update changes the fuse, and cuts the line if no bytes are left.
func (f *fuse) update(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
	if f.bytes == 0 {
		for _, conn := range f.conns {
			conn.Close()
		}
		f.conns = nil
	}
}

func (f *fuse) allow(bytes int) { f.update(func() { f.bytes = bytes }) }

func (f *fuse) left() (bytes int) {
	f.update(func() { bytes = f.bytes })
	return bytes
}
