package sshconn

import (
	"cmp"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestPrivateAddressesElsewhereAreSeldomDialled(t *testing.T) {
	hotel := func() netState { return netState{addrs: map[string]bool{"192.168.2.30/24": true, "10.8.0.2/24": true}} }
	const always = 400
	for _, row := range []struct {
		addr  string
		first error
		dials int // in an hour
	}{
		{"192.168.1.20:7373", os.ErrDeadlineExceeded, 17},
		{"[fd00::20]:7373", os.ErrDeadlineExceeded, 17},
		{"192.168.1.20:7373", nil, always},
		{"192.168.1.20:7373", syscall.ECONNREFUSED, always},
		{"192.168.2.20:7373", os.ErrDeadlineExceeded, always},
		{"10.8.0.1:7373", os.ErrDeadlineExceeded, always},
		{"203.0.113.7:7373", os.ErrDeadlineExceeded, always},
		{"nas:7373", os.ErrDeadlineExceeded, always},
	} {
		synctest.Test(t, func(t *testing.T) {
			var r remoteAddresses
			a, err, dials := TCP(row.addr), row.first, 0
			for end := time.Now().Add(time.Hour); time.Now().Before(end); time.Sleep(5 * time.Second) {
				if began := time.Now(); r.postponed(a) == nil {
					time.Sleep(connectTimeout)
					r.note(a, began, err, hotel)
					dials, err = dials+1, os.ErrDeadlineExceeded
				}
			}
			if dials < row.dials-1 || dials > row.dials+1 {
				t.Errorf("%s after %v: got %d dials, want about %d", row.addr, row.first, dials, row.dials)
			}
			if r.forget(); r.postponed(a) != nil {
				t.Errorf("%s is postponed in another network", row.addr)
			}
		})
	}
}

func TestNextTryIsThatOfTheFirstAddress(t *testing.T) {
	var r remoteAddresses
	hotel := func() netState { return netState{addrs: map[string]bool{"192.168.2.30/24": true}} }
	failed := func(addr string, since time.Duration) error {
		r.note(TCP(addr), time.Now().Add(-since), os.ErrDeadlineExceeded, hotel)
		return cmp.Or(r.postponed(TCP(addr)), os.ErrDeadlineExceeded)
	}
	synctest.Test(t, func(t *testing.T) {
		private := attempts{failed("192.168.1.20:7373", time.Hour), failed("10.0.0.20:7373", time.Minute)}
		if got := time.Until(postponedUntil(private)); got != time.Minute {
			t.Errorf("private addresses: got a pause of %v, want a minute", got)
		}
		if got := postponedUntil(append(private, failed("203.0.113.7:7373", time.Hour))); !got.IsZero() {
			t.Errorf("with a public address: got a pause until %v, want none", got)
		}
	})
}

func TestAnAddressAndItsMemberAreOnePeer(t *testing.T) {
	id := newTestIdentity(t).id
	for name, row := range map[string]struct {
		configured Address
		announced  []string
		peers      int
	}{
		"unrelated":  {TCP("localhost:4321"), []string{"127.0.0.1:4322"}, 2},
		"announced":  {TCP("localhost:4321"), []string{"127.0.0.1:4321"}, 1},
		"remembered": {Address{Name: "localhost:4321", Last: id}, nil, 1},
	} {
		e := listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll).Endpoint
		m, err := NewMesh(e, []Address{row.configured}, nil) // it never runs
		if err != nil {
			t.Fatal(err)
		}
		m.SetMembers([]Target{{ID: id, Addresses: row.announced}})
		if got := m.Peers(); len(got) != row.peers {
			t.Errorf("%s: got %+v, want %d peers", name, got, row.peers)
		}
		e.Close()
	}
}

func TestLimitSparesLocalSessions(t *testing.T) {
	limit := NewLimit()
	limit.Set(1<<20, 1<<20)
	_, b, _, s := connected(t, func(n *node) { n.rates.share(limit) })
	if !s.RecvLimited() {
		t.Error("the limit does not apply by default")
	}
	if limit.SpareLocal(true); s.RecvLimited() || s.blocks[0].wire.limits() != b.rates.own {
		t.Error("the limit applies to a local session")
	}
	if b.rates.of(false).recv.shared == nil {
		t.Error("the limit does not apply to other sessions")
	}
	if b.SetRates(0, 1<<20); !s.RecvLimited() {
		t.Error("the endpoint's own limit does not apply to a local session")
	}
}
