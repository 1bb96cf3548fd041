package node

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"resonate/internal/control"
	"resonate/internal/engine/inspect/dryrun"
)

func TestListingIsForMembersOnly(t *testing.T) {
	t.Parallel()
	a, b, stranger := newMachine(t, "a", map[string]string{"f": "1"}), newMachine(t, "b", nil), newMachine(t, "c", nil)
	b.joins(a)
	settled(t, a, b)
	contacts, err := ReadContacts(b.replica.State(), b.o.ConfigHome)
	if err != nil {
		t.Fatal(err)
	}
	peer := contacts.List(nil)[0]
	stream, member, err := contacts.OpenList(t.Context(), peer.Addresses[0], peer.ID)
	if err != nil || !member {
		t.Fatalf("got %v and member = %v, want the list of a member", err, member)
	}
	defer stream.Close()
	list, err := dryrun.Read(stream)
	if err != nil {
		t.Fatal(err)
	}
	var got []dryrun.Item
	for it, err := range list.Items {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, it)
	}
	if len(got) != 1 || got[0].Path != "f" || got[0].Edited || got[0].Entry == nil {
		t.Errorf("got %+v, want the synced file f", got)
	}

	theirs, err := ReadContacts(stranger.replica.State(), stranger.o.ConfigHome)
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := theirs.OpenList(t.Context(), a.address(), ""); !errors.Is(err, errNotPaired) {
		t.Errorf("a stranger that does not know a: got %v, want %v", err, errNotPaired)
	}
	theirs.members = contacts.members
	if _, _, err := theirs.OpenList(t.Context(), a.address(), ""); err == nil || !strings.Contains(err.Error(), "not trusted") {
		t.Errorf("a stranger that knows a: got %v, want a refusal", err)
	}
}

func TestJoinerLogsTheInvitersScan(t *testing.T) {
	m := newMachine(t, "a", nil)
	talk := newJoinConn(new(bytes.Buffer))
	scanning := joinWelcome{Scanning: &control.Progress{Files: 7, FilesTotal: 50003}}
	if err := errors.Join(talk.send(scanning), talk.send(joinWelcome{Name: "b"})); err != nil {
		t.Fatal(err)
	}
	if w, err := m.readWelcome(talk); err != nil || w.Name != "b" || !strings.Contains(m.log.String(), "50003") {
		t.Errorf("got %+v, %v, want the welcome of b, and its progress in the log:\n%s", w, err, m.log.String())
	}
}
