package node

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"resonate/internal/network/members"
	"resonate/syncproto/sshconn"
)

func FuzzLocalAddress(f *testing.F) {
	f.Add("/media/my disk/a,b#c?%41\n")
	f.Fuzz(func(t *testing.T, dir string) {
		addr := LocalAddress(dir)
		got, err := LocalPath(addr)
		if err == nil && (got != filepath.Clean(dir) || strings.ContainsAny(addr, " ,\n")) {
			t.Errorf("%q has the address %q, which is read as %q", dir, addr, got)
		}
	})
}

func TestLocalPeerIsDialledOnlyForItsPass(t *testing.T) {
	const disk = "file:///media/usb/d"
	var l localPeers
	for _, row := range []struct {
		named []string
		want  bool
	}{{nil, true}, {[]string{disk}, true}, {[]string{"server:7373"}, false}} {
		end := l.begin(row.named)
		during := l.wanted(disk)
		if end(); during != row.want || l.wanted(disk) {
			t.Errorf("a pass with %q: wanted %v during it and %v after it; want %v and false", row.named, during, l.wanted(disk), row.want)
		}
	}
}

// Whoever finds a disk has its key. A member that has learned what the key belongs to refuses it.
func TestCarriedKeyCannotDial(t *testing.T) {
	a, finder := newMachine(t, "a", nil), newMachine(t, "finder", nil)
	id := finder.replica.Identity()
	disk := members.New(id.Private())
	if _, err := disk.CarriedProfile("disk:d", time.Now().Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	if err := a.admit(t.Context(), disk.Key(), ""); err != nil {
		t.Fatal(err)
	}
	dial := func() error {
		list, err := sshconn.DialList(t.Context(), sshconn.TCP(a.Addr().String()), id, func(sshconn.PublicKey) error { return nil })
		if err == nil {
			list.Close()
		}
		return err
	}
	if err := dial(); err != nil {
		t.Fatalf("as an ordinary member: %v", err)
	}
	statements, err := members.Decode(disk.Encode())
	if err == nil {
		err = a.sign(t.Context(), func(set *members.Set) (bool, error) { return set.Merge(statements) })
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := dial(); !errors.Is(err, sshconn.ErrRefused) {
		t.Errorf("as a carried folder: got %v, want a refusal", err)
	}
}
