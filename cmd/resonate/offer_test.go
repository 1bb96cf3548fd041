package main

import (
	"fmt"
	"strings"
	"testing"

	"resonate/internal/control"
	"resonate/internal/test/level"
	"resonate/internal/ui/web"
)

// says runs a command until its output has the text.
func (u *pageUser) says(want string, args ...string) {
	u.t.Helper()
	u.until(func() error {
		if out, err := u.command(args...).CombinedOutput(); !strings.Contains(string(out), want) {
			return fmt.Errorf("%q: got %q, %v, want %q in it", args, out, err, want)
		}
		return nil
	})
}

// pairedUsers returns two users who share the folder "shared", and b's ID in it. a also has the folder "photos".
func pairedUsers(t *testing.T) (a, b *pageUser, id string) {
	a, b = newPageUser(t), newPageUser(t)
	a.write("shared/first", "text")
	a.write("photos/cat", "meow")
	a.serve("shared", "-port", "0")
	a.serve("photos", "-port", "0")
	address, code := a.invite("shared")
	b.onLoopback("shared")
	b.onLoopback("pictures")
	b.do("POST join", nil, "path", "shared", "address", address, "code", code)
	b.gets("shared/first", "text")
	return a, b, b.status("shared").NodeID
}

func TestOfferSurvivesRestarts(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	a, b, id := pairedUsers(t)
	b.do("POST stop", nil, "path", "shared")
	a.says("1 peer", "status", "-all")
	a.says("no paired machine has that name", "offer", "nobody", "-dir", "photos")
	a.says("will be delivered when", "offer", id, "-dir", "photos")
	a.says("needs a public address: resonate config set -machine public=auto", "offers")
	a.do("POST stop", nil, "path", "photos")
	b.do("POST start", nil, "path", "shared")
	b.says("offers the folder photos", "status", "shared")
	b.says("the offer stays valid", "offers", "accept", "photos", "-dir", "pictures")
	b.lacks("pictures", "photos")

	b.do("POST stop", nil, "path", "shared")
	a.do("POST start", nil, "path", "photos") // on another port
	b.do("POST start", nil, "path", "shared")
	a.says("waiting for an answer", "status", "photos")
	if peers := a.status("photos").Peers; len(peers) > 0 {
		t.Errorf("got the peers %v before the offer is accepted, want none", peers)
	}
	b.write("pictures/dog", "woof")
	b.says("only here", "offers", "accept", "photos", "-dir", "pictures")
	a.lacks("photos/dog")
	b.says("joined", "offers", "accept", "photos", "-dir", "pictures", "-yes")
	b.gets("pictures/cat", "meow")
	a.gets("photos/dog", "woof")
	a.says("no offers", "offers")
	b.says("no offers", "offers")

	// Two folders are shared now, and each side knows that their peers are one machine.
	host, _, _ := strings.Cut(a.status("photos").Peers[0].Name, ":")
	for _, u := range []*pageUser{a, b} {
		u.write("music/song", "la")
		u.serve("music", "-port", "0")
		u.says("offered ", "offer", host, "-dir", "music")
	}
}

func TestOfferEndsWhenItsReceiverIsForgottenOffline(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	a, b, id := pairedUsers(t)
	a.says("offered ", "offer", id, "-dir", "photos")
	b.says("offers the folder photos", "offers")
	b.do("POST stop", nil, "path", "shared")
	a.says("forgotten", "peers", "forget", id, "-dir", "shared")
	b.do("POST start", nil, "path", "shared")
	b.says("no offers", "offers")
}

func TestPageDeclinesWithdrawsAndAcceptsOffers(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	a, b, id := pairedUsers(t)
	var machines []web.Machine
	if a.do("GET machines", &machines, "path", "photos"); len(machines) != 1 || machines[0].ID != id {
		t.Fatalf("got the machines %+v, want %s", machines, id)
	}
	var made control.Offer
	offer := func() {
		a.do("POST offer", &made, "path", "photos", "machine", id)
		b.says(made.ID, "offers")
	}
	offer()
	b.do("POST decline", nil, "offer", made.ID)
	a.says("declined", "offers")
	b.fails("not found", "POST accept", "offer", made.ID, "path", "pictures")

	offer()
	a.do("POST withdraw", nil, "offer", made.ID)
	b.says("no offers", "offers")

	offer()
	b.lacks("pictures")
	b.do("POST accept", nil, "offer", made.ID, "path", "pictures")
	b.gets("pictures/cat", "meow")
}
