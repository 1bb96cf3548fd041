package node

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"

	"resonate/internal/control"
	"resonate/internal/network/members"
	"resonate/syncproto"
	"resonate/syncproto/sshconn"
)

// runAsOldRelease dials a node under the key of m, which is stopped, and greets it as release 0.7 would. It returns the
// reason of the refusal.
func (m *testNode) runAsOldRelease(to *testNode) string {
	m.t.Helper()
	trustAll := func(sshconn.PublicKey) error { return nil }
	endpoint, err := sshconn.Listen(nil, sshconn.Config{Identity: m.replica.Identity(), Trusted: trustAll, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		m.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(m.t.Context())
	defer cancel()
	var reason string
	var once sync.Once
	mesh, err := sshconn.NewMesh(endpoint, []sshconn.Address{sshconn.TCP(to.address())}, func(_ context.Context, s *sshconn.Session) error {
		conn := syncproto.NewConn(s.Control())
		defer conn.Close()
		err := conn.Send(&syncproto.Hello{Protocol: syncproto.Protocol, Node: m.replica.Node(), Name: m.replica.Name(), Packed: true})
		for err == nil {
			var got syncproto.Message
			switch got, err = conn.Receive(); got := got.(type) {
			case *syncproto.Bye:
				once.Do(func() { reason = got.Reason; cancel() })
			case *syncproto.Accept:
				once.Do(func() { reason = "it is accepted"; cancel() })
			}
		}
		return err
	})
	if err == nil {
		err = mesh.Run(ctx)
	}
	if err != nil {
		m.t.Fatal(err)
	}
	return reason
}

// wantUpgradeAdvice checks that m asks for the upgrade of old, and for no take-over.
func (m *testNode) wantUpgradeAdvice(when string, old *testNode) {
	m.t.Helper()
	ctx, name := m.t.Context(), m.replica.Members().Label(old.replica.Members().Key().ID())
	eventually(m.t, when, func() string {
		status, err := m.replica.Status(ctx)
		isOld := func(p control.Peer) bool {
			return p.Outdated && strings.Contains(p.Error, name+" runs a resonate that is too old")
		}
		if err != nil || !slices.ContainsFunc(status.Peers, isOld) {
			return fmt.Sprintf("got the peers %+v, %v; want %s to be outdated", status.Peers, err, name)
		}
		if q, err := m.Locks().Quorum(ctx); err != nil || !strings.Contains(q.Line, "Upgrade resonate on "+name) || strings.Contains(q.Line, "take-over") {
			return fmt.Sprintf("got %q, %v; want only the advice to upgrade %s", q.Line, err, name)
		}
		return ""
	})
	if _, err := m.Locks().TakeOver(ctx); err == nil || !strings.Contains(err.Error(), "too old on "+name) {
		m.t.Fatalf("%s: take-over: got %v, want a refusal that names %s", when, err, name)
	}
}

// withOldVoter returns a client of the locks, and their only voter, which it has refused for its age.
func withOldVoter(t *testing.T) (client, voter *testNode) {
	a, b := newMachine(t, "a", nil), newMachine(t, "b", nil)
	b.joins(a)
	settled(t, a, b)
	eventually(t, "one of the two votes", func() string {
		qa, _ := a.Locks().Quorum(t.Context())
		qb, _ := b.Locks().Quorum(t.Context())
		if !qa.Majority || !qb.Majority || len(qa.Voters) != 1 || qa.Leader != qb.Leader || qa.Leader == "" {
			return fmt.Sprintf("got %+v and %+v", qa, qb)
		}
		if client, voter = a, b; qa.Voters[0].Self {
			client, voter = b, a
		}
		return ""
	})
	client.end() // first, so that the voter keeps its vote
	voter.end()
	client.start()
	want := " runs a resonate that is too old: upgrade resonate on that machine to 0.8 or later"
	if got := voter.runAsOldRelease(client); !strings.Contains(got, want) {
		t.Fatalf("got the reason %q, want %q", got, want)
	}
	return client, voter
}

func TestOldVoterPreventsATakeOverUntilItIsUpgraded(t *testing.T) {
	client, voter := withOldVoter(t)
	client.wantUpgradeAdvice("while the old voter is off", voter)
	client.end()
	client.start()
	client.wantUpgradeAdvice("after a restart", voter)

	voter.peers = []string{client.address()}
	voter.start()
	settled(t, client, voter)
	client.end()
	voter.end()
	client.start()
	if _, err := client.Locks().TakeOver(t.Context()); err != nil {
		t.Errorf("take-over from a voter that was upgraded, and then lost: %v", err)
	}
}

func TestRemovedOldVoterAllowsATakeOver(t *testing.T) {
	client, voter := withOldVoter(t)
	if _, err := client.Forget(t.Context(), voter.replica.Node().String()); err != nil {
		t.Fatal(err)
	}
	if _, err := client.Locks().TakeOver(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestOldJoinerIsRefused(t *testing.T) {
	a, b := newMachine(t, "a", nil), newMachine(t, "b", nil)
	code := a.invite()
	stream, _, err := dialJoin(t.Context(), sshconn.TCP(a.address()), b.replica.Identity(), code)
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	conn, w := newJoinConn(stream), joinWelcome{}
	if err = conn.send(joinHello{Protocol: joinProtocol, Name: "laptop:docs"}); err == nil {
		err = conn.receive(&w)
	}
	if want := "laptop runs a resonate that is too old to join"; err != nil || !strings.HasPrefix(w.Refused, want) {
		t.Fatalf("got the refusal %q, %v; want %q", w.Refused, err, want)
	}
	stream.Close()
	eventually(t, "the code stays valid", func() string {
		if _, err := b.Join(t.Context(), a.address(), code, yes); err != nil {
			return err.Error()
		}
		return ""
	})
}

func TestOldInviterIsRefused(t *testing.T) {
	m := newMachine(t, "a", nil)
	conn := newJoinConn(new(bytes.Buffer)) // the joiner reads this welcome before its own hello
	if err := conn.send(joinWelcome{Name: "desktop:docs"}); err != nil {
		t.Fatal(err)
	}
	_, err := m.previewJoin(t.Context(), conn, members.Key{}, yes)
	if want := "desktop runs a resonate that is too old to join"; err == nil || !strings.HasPrefix(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestLoginNamesItsProgram(t *testing.T) {
	g, err := readGreeting(strings.NewReader("Welcome\n" + programWord + "/opt/my tools/resonate\n\n" + greeting(control.Login{Key: sshconn.AuthorizedKey([32]byte{1})})))
	if want := "/opt/my tools/resonate"; err != nil || g.program != want {
		t.Errorf("got %q, %v; want %q", g.program, err, want)
	}
}
