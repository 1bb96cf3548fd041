package members

import (
	"errors"
	"testing"
	"time"
)

// host has a member admit a guest, which admits it in turn, as a join does.
func (c *cluster) host(inviter, guest byte) {
	c.t.Helper()
	c.done(c.sets[inviter].AdmitGuest(0, JoinPoint{}, public(guest), "guest", c.sets[guest].Proof(keyOf('M')), "machine", c.tick()))
	c.admit(guest, inviter)
	c.meet(inviter, guest)
}

func (c *cluster) wantGuests(nodes, guests, removed string) {
	c.t.Helper()
	for _, n := range []byte(nodes) {
		list := c.sets[n].Guests()
		if got, gone := c.letters(list, false), c.letters(list, true); got != guests || gone != removed {
			c.t.Errorf("%c has the guests %q, and removed %q; want %q and %q", n, got, gone, guests, removed)
		}
	}
}

func TestGuestChangesNoMember(t *testing.T) {
	c := newCluster(t, "ABGX")
	c.join('A', 'B')
	c.done(c.sets['A'].AdmitGuest(0, JoinPoint{}, public('G'), "guest", nil, "", c.tick()))
	c.meet('A', 'B')
	before := c.sets['A'].Digest()
	// It acts before it has read its grant.
	c.admit('G', 'A')
	c.admit('G', 'B')
	c.admit('G', 'X')
	c.done(c.sets['G'].Rename(idOf('A'), "mine", c.tick()))
	c.forget('G', 'B')
	c.tell('A', 'G')
	if c.sets['A'].Digest() != before {
		t.Error("a member has kept a statement of the guest")
	}
	c.want("AB", "AB", "")
	c.wantGuests("AB", "G", "")
	if _, err := c.sets['B'].Admit(public('G'), "", c.tick()); err == nil {
		t.Error("a guest was admitted as a member")
	}
}

func TestGuestKnowsWhatItIs(t *testing.T) {
	c := newCluster(t, "AGX")
	c.host('A', 'G')
	if claim, ok := c.sets['A'].Claim(idOf('G')); !ok || claim.Machine != public('M') || claim.Name != "machine" {
		t.Errorf("got the claim %v, %v; want that of its machine", claim, ok)
	}
	if _, err := c.sets['G'].Admit(public('X'), "", c.tick()); !c.sets['G'].IsGuest(idOf('G')) || !errors.Is(err, ErrGuest) {
		t.Errorf("a guest admits: got %v, want ErrGuest", err)
	}
	c.forget('A', 'G')
	c.tell('G', 'A')
	if m, _ := c.sets['G'].Member(idOf('G')); !m.Forgotten || !m.Guest || m.ForgottenBy != idOf('A') {
		t.Errorf("a removed guest sees itself as %+v", m)
	}
}

func TestGuestIsRemovedForGood(t *testing.T) {
	c := newCluster(t, "ABCG")
	c.join('A', 'B')
	c.join('A', 'C')
	c.host('A', 'G')
	c.meet('A', 'B')
	c.forget('B', 'G')
	c.done(c.sets['C'].AdmitGuest(0, JoinPoint{}, public('G'), "again", nil, "", c.tick()))
	c.meet('B', 'C')
	c.meet('A', 'C')
	c.wantGuests("ABC", "", "G")
	if _, err := c.sets['A'].AdmitGuest(0, JoinPoint{}, public('G'), "", nil, "", c.tick()); !errors.Is(err, ErrForgotten) {
		t.Errorf("got %v, want ErrForgotten", err)
	}
}

func TestGuestsOfAForgottenMember(t *testing.T) {
	c := newCluster(t, "ABGH")
	c.join('A', 'B')
	c.host('B', 'G')
	c.meet('A', 'B')
	c.forget('A', 'B')
	c.host('B', 'H')
	c.tell('A', 'B')
	c.wantGuests("A", "G", "H")
}

func TestGrantDemotesNoMember(t *testing.T) {
	c := newCluster(t, "ABC")
	c.join('A', 'B')
	c.done(c.sets['B'].AdmitGuest(0, JoinPoint{}, public('C'), "", nil, "", c.tick()))
	c.forget('B', 'C')
	c.join('A', 'C')
	c.meet('A', 'B')
	c.meet('A', 'C')
	c.want("ABC", "ABC", "")
	c.wantGuests("ABC", "", "")
}

func TestInvitationKeepsItsKind(t *testing.T) {
	var made, restored Invitation
	made.NewForGuest(public('A'), time.Minute, at(0))
	if restored.Restore(made.Encode()); !restored.ForGuest() || restored.Open(at(1)).IsZero() {
		t.Error("a read-only invitation is not restored as one")
	}
	made.New(public('A'), time.Minute, at(0))
	if restored.Restore(made.Encode()); restored.ForGuest() {
		t.Error("the next invitation is read-only too")
	}
}

// FuzzGuest has a member sign any content as a grant, or as the end of one. That must change no member.
func FuzzGuest(f *testing.F) {
	f.Add(true, appendAbout(nil, kindGuest, statementBody{key: public('G'), name: "g", claim: claimFields{string(proofOf('G')), "m"}}))
	f.Add(true, appendAbout(nil, kindGuest, statementBody{key: public('B')}))
	f.Add(false, appendAbout(nil, kindEndGuest, statementBody{whom: idOf('B')}))
	f.Fuzz(func(t *testing.T, grant bool, inside []byte) {
		k := kindEndGuest
		if grant {
			k = kindGuest
		}
		c := newCluster(t, "AB")
		c.join('A', 'B')
		in, err := Decode(hostile(t, body(k, inside)))
		if err == nil {
			_, err = c.sets['B'].Merge(in)
		}
		if err != nil && !errors.Is(err, ErrFormat) {
			t.Errorf("got %v, want ErrFormat", err)
		}
		for _, g := range c.sets['B'].Guests() {
			c.sets['B'].Claim(g.ID)
		}
		c.want("B", "AB", "")
	})
}

// FuzzStoredInvitation checks that a stored invitation admits a member only if it has the form of the earlier releases.
func FuzzStoredInvitation(f *testing.F) {
	var made Invitation
	made.NewForGuest(public('A'), time.Minute, at(0))
	f.Add(made.Encode())
	made.New(public('A'), time.Minute, at(0))
	f.Add(made.Encode())
	plain := len(made.Encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		var i Invitation
		if i.Restore(data); i.open && i.ForGuest() == (len(data) == plain) {
			t.Errorf("%d bytes: ForGuest is %t", len(data), i.ForGuest())
		}
	})
}

func TestGuestHearsOfNoOtherGuest(t *testing.T) {
	c := newCluster(t, "ABGHI")
	c.join('A', 'B')
	for _, guest := range []byte("GHI") {
		c.done(c.sets['A'].AdmitGuest(0, JoinPoint{}, public(guest), "", nil, "", c.tick()))
	}
	c.forget('A', 'I')
	for node, want := range map[byte]int{'B': 6, 'G': 3, 'I': 4} { // two of them are the members' admissions
		if list, err := Decode(c.sets['A'].EncodeFor(idOf(node))); err != nil || len(list) != want {
			t.Errorf("%c gets %d statements, %v; want %d", node, len(list), err, want)
		}
	}
}
