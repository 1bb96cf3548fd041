package node

import (
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"testing"
)

// TestPortInUse has two folders want the same port, which neither was given by its user.
func TestPortInUse(t *testing.T) {
	wanted := freePort(t)
	want := tuned(func(o *Options) { o.Port, o.AnyPort = wanted, true })
	portOf := func(m *testNode) int { return portOf(m.endpoint) }
	a := newMachine(t, "a", nil, want)
	b := newMachine(t, "b", nil, want)
	first, second := portOf(a), portOf(b)
	if first != wanted || second == wanted {
		t.Fatalf("got the ports %d and %d, want %d and another", first, second, wanted)
	}
	if err := b.listenOn(0); err != nil || portOf(b) != second { // as after an invitation
		t.Errorf("when it listens elsewhere, too: got port %d, %v, want %d", portOf(b), err, second)
	}
	a.end()
	b.end()
	b.start()
	a.start()
	if portOf(a) != first || portOf(b) != second {
		t.Errorf("started again the other way round: got the ports %d and %d, want %d and %d", portOf(a), portOf(b), first, second)
	}
	c := prepareMachine(t, "c", nil)
	c.tune = append(c.tune, func(o *Options) { o.Port = wanted })
	if n, err := c.open(); err == nil || !strings.Contains(err.Error(), strconv.Itoa(wanted)+" is in use") {
		t.Errorf("a port that the user has given: got %v, %v, want an error", n, err)
	}
}

// A new folder does not take the port that a stopped folder of the same user keeps.
func TestPortOfAStoppedFolder(t *testing.T) {
	wanted, home := freePort(t), t.TempDir()
	want := tuned(func(o *Options) { o.Port, o.AnyPort, o.Folder.StateHome = wanted, true, home })
	newMachine(t, "a", nil, want)
	b := newMachine(t, "b", nil, want)
	kept := portOf(b.endpoint)
	b.end()
	if c := newMachine(t, "c", nil, want); portOf(c.endpoint) == kept {
		t.Errorf("got port %d, which the stopped folder keeps", kept)
	}
}

// Nor does it take the default port from a stopped folder that other machines dial.
func TestDefaultPortOfAStoppedFolder(t *testing.T) {
	wanted, home := freePort(t), t.TempDir()
	want := tuned(func(o *Options) { o.Port, o.AnyPort, o.Folder.StateHome = wanted, true, home })
	a := newMachine(t, "a", nil, want)
	if err := a.remember(func(r *listenState) { r.open = true }); err != nil {
		t.Fatal(err)
	}
	a.end()
	if b := newMachine(t, "b", nil, want); portOf(b.endpoint) == wanted {
		t.Errorf("got port %d, which the stopped folder keeps", wanted)
	}
}

// A pass stores no port, whether the folder has one or not.
func TestPassKeepsThePort(t *testing.T) {
	wanted, pass := freePort(t), false
	want := tuned(func(o *Options) { o.Port, o.AnyPort, o.Folder.OnePass = wanted, true, pass })
	a := newMachine(t, "a", nil, want)
	a.end()
	newMachine(t, "occupant", nil, want)
	pass = true
	a.start()
	for m, want := range map[*testNode]int{a: wanted, newMachine(t, "b", nil, want): 0} {
		if m.end(); m.reach.port != want {
			t.Errorf("after a pass: got port %d, want %d", m.reach.port, want)
		}
	}
}

// freePort returns a free port below the system's range for random ports.
func freePort(t *testing.T) int {
	for {
		port := 12000 + rand.IntN(18000)
		if ln, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port))); err == nil {
			if err := ln.Close(); err != nil {
				t.Fatal(err)
			}
			return port
		}
	}
}
