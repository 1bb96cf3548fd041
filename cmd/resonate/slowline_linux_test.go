package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/test/level"
)

// A distance is what lies between two machines.
type distance struct {
	rtt  time.Duration
	rate int // bytes a second in each direction; 0: no limit
}

var slowLine = distance{40 * time.Millisecond, 1e6}

// An uplink is one direction of a line, whose rate all connections share.
type uplink struct {
	rate int

	mu   sync.Mutex
	free time.Time
}

// send queues n bytes, and returns when the last of them is on its way.
func (u *uplink) send(n int) time.Time {
	u.mu.Lock()
	defer u.mu.Unlock()
	if now := time.Now(); u.free.Before(now) {
		u.free = now
	}
	if u.rate > 0 {
		u.free = u.free.Add(time.Duration(n) * time.Second / time.Duration(u.rate))
	}
	return u.free
}

// mountedApart is mounted with a distance between each two daemons. It needs no privileges: they connect through
// proxies. They have no other address of each other, because they listen on loopback and share no state directory.
func mountedApart(t *testing.T, apart distance, names ...string) *cluster {
	if !level.CanMount() {
		level.Unable(t, "needs /dev/fuse, and root or fusermount3")
	}
	c, proxies := newCluster(t), make(map[*daemon][]string)
	for i, name := range names {
		d := c.add(name)
		d.args, d.state = []string{"-mount", "auto", "-listen", "127.0.0.1"}, filepath.Join(c.root, "state-"+name)
		for _, peer := range c.daemons[:i] {
			proxy := startProxy(t, apart, fmt.Sprint("127.0.0.1:", peer.lastPort()))
			d.args, proxies[d] = append(d.args, "-peer", proxy), append(proxies[d], proxy)
		}
		d.startMounted()
	}
	c.until(2*time.Minute, func() error { return grantsLocks(t.Context(), c.daemons, true) })
	c.mustAgree()
	t.Cleanup(func() {
		for d, addresses := range proxies {
			s, err := d.status()
			for _, proxy := range addresses {
				if !slices.ContainsFunc(s.Peers, func(p control.Peer) bool { return p.State == "connected" && p.Address == proxy }) {
					t.Errorf("%s is not connected through the proxy at %s: %+v, %v", d.name, proxy, s.Peers, err)
				}
			}
		}
	})
	return c
}

// startProxy forwards connections to an address over a distance, until the test ends. It returns its own address.
func startProxy(t *testing.T, apart distance, to string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	t.Cleanup(func() {
		stop()
		l.Close()
		wg.Wait()
	})
	there, back := &uplink{rate: apart.rate}, &uplink{rate: apart.rate}
	wg.Go(func() {
		for near, err := l.Accept(); err == nil; near, err = l.Accept() {
			other, err := net.Dial("tcp", to)
			if err != nil {
				near.Close()
				continue
			}
			context.AfterFunc(ctx, func() { near.Close(); other.Close() })
			wg.Go(func() { carryBytes(near, other, there, apart.rtt/2) })
			wg.Go(func() { carryBytes(other, near, back, apart.rtt/2) })
		}
	})
	return l.Addr().String()
}

// carryBytes forwards one direction of a connection until it ends.
func carryBytes(from, to net.Conn, up *uplink, delay time.Duration) {
	type piece struct {
		due  time.Time
		data []byte
	}
	flying := make(chan piece, 1<<12)
	go func() {
		defer close(flying)
		buf := make([]byte, 16<<10) // a small message of another connection waits for one such piece
		for n, err := from.Read(buf); err == nil; n, err = from.Read(buf) {
			sent := up.send(n)
			flying <- piece{sent.Add(delay), slices.Clone(buf[:n])}
			pause(time.Until(sent) - 5*time.Millisecond)
		}
	}()
	defer to.Close()
	for p := range flying {
		pause(time.Until(p.due))
		if _, err := to.Write(p.data); err != nil {
			from.Close()
		}
	}
}

// incompressible returns n random bytes.
func incompressible(seed uint64, n int) []byte {
	var key [32]byte
	binary.LittleEndian.PutUint64(key[:], seed)
	b := make([]byte, n)
	_, _ = rand.NewChaCha8(key).Read(b) // never fails
	return b
}

// An unrelatedLock is a program's flock on a file in a mount that nothing else in a test uses.
type unrelatedLock struct {
	c             *cluster
	holder, other *daemon
	release       func()
}

const unrelatedName = "held"

// unrelatedFiles returns the files that lockUnrelated adds: more than a delegation can exclude.
func unrelatedFiles() map[string]string {
	files := map[string]string{unrelatedName: "held"}
	for n := range 20 {
		files[fmt.Sprint("other-", n)] = "other"
	}
	return files
}

// lockUnrelated takes the lock on a node, until the test ends. Another node then creates files beside it.
func lockUnrelated(c *cluster, node int) *unrelatedLock {
	u := &unrelatedLock{c: c, holder: c.daemons[node], other: c.daemons[(node+1)%len(c.daemons)]}
	files := unrelatedFiles()
	putFiles(c.t, u.holder.mount(), map[string]string{unrelatedName: files[unrelatedName]})
	delete(files, unrelatedName)
	c.until(time.Minute, u.take)
	c.t.Cleanup(func() { u.release() })
	putFiles(c.t, u.other.mount(), files)
	c.mustAgree()
	return u
}

func (u *unrelatedLock) take() (err error) {
	u.release, err = holdOpen(u.holder.mount(), "flock:"+unrelatedName)
	return err
}

// excludes returns nil if another node is refused the lock.
func (u *unrelatedLock) excludes() error {
	return isLockedElsewhere(u.other.mount(), "flock:"+unrelatedName)
}

// restore takes the lock again if a fault of a node has ended it.
func (u *unrelatedLock) restore(struck *daemon) {
	if struck == u.holder || u.excludes() != nil {
		u.release()
		u.c.until(2*time.Minute, u.take)
	}
}
