//go:build !386 && !arm

package fusefs

import (
	"context"
	"math/rand/v2"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"time"

	"resonate/pkg/appfiles"
	"resonate/pkg/sys/process"
)

// This file makes a program's lock known to other machines. Each lock begins as an exclusive hold, which usually costs
// no message. If it lasts for declareAfter, it is declared to the cluster with its user and program, so that resonate
// locks can show it. If the file is only read-locked then, the hold is replaced by one that other machines can share.
//
// Once a program has write-locked any part of the file or changed it, the hold stays exclusive until the last lock
// ends. Programs that share memory through a file begin like that, and two machines cannot share memory.

// declareAfter is how long a program's lock must last before it is declared: entered in the cluster's lock table with
// its user and program. Declaring a lock sends the machines that wait for it to the end of the queue. So a program
// whose locks each last just long enough to be declared would always get ahead of them. A random delay of up to the
// same length is added to prevent that.
const declareAfter = 150 * time.Millisecond

// publishedLock is the part of a writeState that tracks whether the programs' locks on the file have been declared,
// that is, shown to the other machines with their user and program. writeState.mu guards it.
type publishedLock struct {
	timer   *time.Timer
	pending bool // the timer runs, or declare does
	// pid is the process whose lock was last shown to the other machines.
	pid uint32
	// known says that a lock was shown to them since the file's cluster lock was last replaced.
	known     bool
	exclusive bool // the locks are not to be shared
}

// noteLocks starts the timer that shows the programs' locks on the file to the other machines, unless that has been
// done. It is called whenever those locks, or the cluster's lock under them, change.
func (w *writeState) noteLocks(held rangeLocks) {
	w.mu.Lock()
	defer w.mu.Unlock()
	d := &w.declared
	if len(held) == 0 {
		d.exclusive = false
		return
	}
	d.exclusive = d.exclusive || slices.ContainsFunc(held, func(l rangeLock) bool { return l.exclusive })
	named := d.known && slices.ContainsFunc(held, func(l rangeLock) bool { return l.pid == d.pid })
	if _, ok := w.hold.(Section); !ok || named || d.pending {
		return
	}
	d.pending = true
	d.timer = time.AfterFunc(declareAfter+rand.N(declareAfter), w.declare)
}

// reviewLocks checks again whether the programs' locks under w have yet to be shown to the other machines.
func (w *writeState) reviewLocks() {
	k := &w.n.locks
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.claim.Load() == w {
		w.noteLocks(k.held)
	}
}

// noteChange is called before the file is changed under w. If a program has locked the file, the cluster's lock then
// stays exclusive.
func (w *writeState) noteChange() {
	if w.n.locks.claim.Load() == w {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.declared.exclusive = true
	}
}

// stopDeclaring stops the timer that would show the file's locks to the other machines. It is called when w ends.
func (w *writeState) stopDeclaring() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.declared.pending {
		w.declared.timer.Stop()
	}
}

// declare shows the oldest lock of the file to the other machines.
func (w *writeState) declare() {
	l, ok := w.oldestLock()
	if ok {
		w.n.m.saveLockers()
	}
	hold, _ := w.held()
	if d, can := hold.(Section); ok && can {
		hold, ok = w.declareAs(d, l)
	}
	w.mu.Lock()
	d := &w.declared
	d.pending, d.pid, d.known = false, l.pid, ok && w.hold == hold
	w.mu.Unlock()
	w.reviewLocks()
}

// declareAs shows the program's lock l to the other machines. If the file is only read-locked, it replaces hold by a
// lock that they can share. It returns the cluster's lock that is in use afterwards. done is false if the call must be
// retried.
func (w *writeState) declareAs(hold Section, l rangeLock) (now PathLock, done bool) {
	owner := l.String()
	if !w.isExclusive() && !w.n.isWALDatabase() {
		if shared := hold.Share(owner, l.since); shared != nil {
			return shared, w.share(hold, shared)
		}
	}
	hold.Declare(owner, l.since)
	return hold, true
}

func (w *writeState) oldestLock() (l rangeLock, ok bool) {
	k := &w.n.locks
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.claim.Load() != w || len(k.held) == 0 {
		return l, false
	}
	return slices.MinFunc(k.held, func(a, b rangeLock) int { return a.since.Compare(b.since) }), true
}

func (w *writeState) isExclusive() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.declared.exclusive
}

// share replaces the cluster's lock old by shared, which other machines can hold too, and reports whether it did. If
// the file is about to be changed, or has been, it releases shared instead.
func (w *writeState) share(old, shared PathLock) bool {
	n := w.n
	ctx, cancel := context.WithTimeout(context.Background(), declareAfter)
	defer cancel()
	if n.acquiring.lock(ctx) != nil {
		shared.Release()
		return false
	}
	defer n.acquiring.unlock()
	n.mu.Lock()
	onlyLocked := n.writes == w && w.users == 1 && n.locks.claim.Load() == w
	if onlyLocked {
		w.users++
	}
	n.mu.Unlock()
	if onlyLocked {
		defer w.end(0)
	}
	if hold, path := w.held(); onlyLocked && hold == old && !w.isExclusive() {
		w.replace(shared, path, true)
		return true
	}
	shared.Release()
	return false
}

// isShared reports whether other machines may hold the lock, too.
func isShared(hold PathLock) bool {
	d, ok := hold.(Section)
	return ok && d.Shared()
}

// isShared reports whether the locks of n are shared with other machines.
func (n *node) isShared() bool {
	w := n.locks.claim.Load()
	if w == nil {
		return false
	}
	hold, _ := w.held()
	return isShared(hold)
}

// isWALDatabase reports whether n is an SQLite database in WAL mode. A connection holds only a shared lock on it, and
// still writes to it. Its exclusive lock on the -shm file keeps other machines out, but they would wait for that with a
// shared lock on the database, and block the checkpoint.
func (n *node) isWALDatabase() bool {
	n.mu.Lock()
	f := n.file
	if f != nil {
		f.use()
	}
	n.mu.Unlock()
	if f == nil { // it was closed meanwhile
		return false
	}
	defer f.release()
	var header appfiles.Header
	_, err := readAt(int(f.ref), header[:], 0)
	return err == nil && header.UsesLog()
}

// String returns the user and the program of l, in the format of Section.Declare.
func (l rangeLock) String() string { return l.user() + OwnerSeparator + l.program() }

func (l rangeLock) program() string {
	name := process.Describe(strconv.Itoa(int(l.pid)))
	_, err := readStatus(l.pid)
	forOpener := err != nil || strings.HasPrefix(name, "flock (") // flock(1) locks a file for its shell, and then exits
	if forOpener && l.opener != 0 {
		return process.Describe(strconv.Itoa(int(l.opener)))
	}
	return name
}

func (l rangeLock) user() string {
	id := strconv.Itoa(int(l.uid))
	if u, err := user.LookupId(id); err == nil {
		return u.Username
	}
	return id
}
