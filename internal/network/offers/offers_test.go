package offers

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"resonate/internal/network/members"
)

func invitation(id string) Invitation {
	return Invitation{ID: id, Folder: "photos", Code: members.NewCode(members.Key{1}).String(), Until: time.Now().Add(time.Hour)}
}

func states(all []Offer) string {
	var list []string
	for _, o := range all {
		list = append(list, o.ID+" "+o.State)
	}
	return strings.Join(list, ", ")
}

func TestAnOfferAndItsAnswer(t *testing.T) {
	ab, ba := pair{"a", "b"}, pair{"b", "a"}
	made := func(id, peer string) Offer {
		return Offer{Invitation: invitation(id), State: Pending, Carrier: "a", Peer: peer, Node: "x"}
	}
	a := []Offer{made("keep", "b"), made("decline", "b"), made("accept", "b"), made("withdraw", "b"), made("third", "c")}
	b, _ := ba.apply(nil, ab.message(a), Offer{}, time.Now())
	if got, want := states(b), "keep pending, decline pending, accept pending, withdraw pending"; got != want {
		t.Fatalf("received %q, want %q", got, want)
	}
	b[1].State, b[2].State = Declined, Accepted
	b, added := ba.apply(b, ab.message(a), Offer{}, time.Now())
	if got, want := states(b), "keep pending, decline declined, accept accepted, withdraw pending"; got != want || added != nil {
		t.Errorf("after a repeated message: got %q and the new offers %v, want %q and none", got, added, want)
	}

	answers := ba.message(b)
	answers.Answers["third"] = Declined // not this peer's to answer
	a, _ = ab.apply(append(a[:3], a[4]), answers, Offer{}, time.Now())
	if got, want := states(a), "keep pending, decline declined, third pending"; got != want || a[1].Code != "" {
		t.Errorf("after the answers: got %q, want %q and no code in the declined offer", got, want)
	}
	if b, _ = ba.apply(b, ab.message(a), Offer{}, time.Now()); states(b) != "keep pending" {
		t.Errorf("at the end the receiver has %q, want the unanswered offer", states(b))
	}
}

// newAgent returns the agent of an offered folder, with an offer that has its code.
func newAgent(t *testing.T) (a *Agent, secret []byte) {
	t.Helper()
	a = &Agent{
		Store: Store{t.TempDir()}, Key: members.Key{1}, Log: slog.New(slog.DiscardHandler),
		Paired: func(string, string) error { return nil },
		Listen: func(string) ([]string, error) { return []string{"desktop:7374"}, nil },
	}
	for _, node := range []string{a.node(), members.Key{2}.ID().String()} {
		if err := os.Mkdir(filepath.Join(a.Store.Dir, node), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	o := Offer{Invitation: invitation("offer"), State: Queued, Node: a.node(), Carrier: members.Key{2}.ID().String(), Peer: "b"}
	o.Code = ""
	if err := a.Store.Update(func([]Offer) []Offer { return []Offer{o} }); err != nil {
		t.Fatal(err)
	}
	if err := a.Refresh(); err != nil {
		t.Fatal(err)
	}
	all, _ := a.Store.Load()
	code, err := members.ParseCode(all[0].Code)
	if err != nil || !code.Of(a.Key) {
		t.Fatalf("got the code %q, %v, want one of this node", all[0].Code, err)
	}
	return a, code.Secret[:]
}

func TestAnOfferFollowsTheSizeOfItsFolder(t *testing.T) {
	a, _ := newAgent(t)
	for _, step := range []struct {
		name    string
		scanned bool
		now     Size
		want    int64
	}{
		{"during the first scan", false, Size{Files: 2, Bytes: 100}, 0},
		{"after it", true, Size{Files: 200, Bytes: 50000}, 50000},
		{"after a small save", true, Size{Files: 201, Bytes: 50010}, 50000},
		{"after a film", true, Size{Files: 202, Bytes: 90000}, 90000},
	} {
		a.Size = func() (Size, bool) { return step.now, step.scanned }
		if err := a.Refresh(); err != nil {
			t.Fatal(err)
		}
		if got := a.List()[0].Bytes; got != step.want {
			t.Errorf("%s: the offer has %d bytes, want %d", step.name, got, step.want)
		}
	}
}

func TestCodeIsValidOnce(t *testing.T) {
	a, secret := newAgent(t)
	guest, other := members.Key{3}, members.Key{4}
	if a.Present(other, make([]byte, len(secret))) || a.Present(other, nil) {
		t.Error("a wrong secret is accepted")
	}
	if another := (&Agent{Store: a.Store, Key: members.Key{2}}); another.Open() || another.Present(guest, secret) {
		t.Error("the offer admits to another folder of the same user")
	}
	if !a.Open() || !a.Present(guest, secret) || a.Redeem(other, false) || !a.Redeem(guest, false) {
		t.Error("the offer does not admit exactly the node that presented its secret")
	}
	if a.Open() || a.Present(guest, secret) || a.Redeem(guest, false) {
		t.Error("the offer is valid twice")
	}
}

func TestCodeBecomesInvalid(t *testing.T) {
	carrier := members.Key{2}
	for name, change := range map[string]func(Store) error{
		"withdrawn":       func(s Store) error { return s.Edit(func(*Offer) bool { return false }) },
		"declined":        func(s Store) error { return s.Edit(func(o *Offer) bool { o.State = Declined; return true }) },
		"expired":         func(s Store) error { return s.Edit(func(o *Offer) bool { o.Until = time.Unix(1, 0); return true }) },
		"carrier removed": func(s Store) error { return os.Remove(filepath.Join(s.Dir, carrier.ID().String())) },
		"peer forgotten": func(s Store) error {
			return (&Agent{Store: s, Key: carrier, Member: func(string) (string, bool) { return "", false }}).Refresh()
		},
	} {
		a, secret := newAgent(t)
		a.Present(members.Key{3}, secret)
		if err := change(a.Store); err != nil {
			t.Fatal(err)
		}
		if a.Open() || a.Redeem(members.Key{3}, false) {
			t.Errorf("%s: the offer still admits", name)
		}
	}
}

func TestConcurrentUpdatesLoseNothing(t *testing.T) {
	s := Store{t.TempDir()}
	var wg sync.WaitGroup
	for i := range 8 {
		wg.Go(func() {
			if err := s.Update(func(all []Offer) []Offer { return append(all, Offer{Invitation: invitation(fmt.Sprint(i))}) }); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if all, err := s.Load(); len(all) != 8 {
		t.Errorf("got %d offers, %v, want 8", len(all), err)
	}
}

func encoded(change func(*message)) []byte {
	m := message{Offers: []Invitation{invitation("first")}}
	change(&m)
	data, _ := json.Marshal(m)
	return data
}

func TestMessagesAreBounded(t *testing.T) {
	for name, change := range map[string]func(*message){
		"size":      func(m *message) { m.Answers = map[string]string{"a": strings.Repeat("x", maxMessage)} },
		"ID":        func(m *message) { m.Offers[0].ID = "$(id)" },
		"twice":     func(m *message) { m.Offers = append(m.Offers, m.Offers[0]) },
		"folder":    func(m *message) { m.Offers[0].Folder = "../x" },
		"code":      func(m *message) { m.Offers[0].Code = "" },
		"addresses": func(m *message) { m.Offers[0].Addresses = make([]string, maxAddresses+1) },
	} {
		if _, err := readMessage(bytes.NewReader(encoded(change))); err == nil {
			t.Errorf("%s: got no error", name)
		}
	}
	m, err := readMessage(bytes.NewReader(encoded(func(m *message) {
		for i := range 2 * MaxOpen {
			m.Offers = append(m.Offers, invitation(fmt.Sprint("more", i)))
		}
	})))
	if len(m.Offers) != MaxOpen {
		t.Errorf("got %d offers, %v, want the first %d", len(m.Offers), err, MaxOpen)
	}
}

// FuzzMessage checks that whatever a peer sends is refused, or can be stored and loaded.
func FuzzMessage(f *testing.F) {
	f.Add(encoded(func(m *message) { m.Answers = map[string]string{"other": Declined} }))
	f.Fuzz(func(t *testing.T, data []byte) {
		m, err := readMessage(bytes.NewReader(data))
		if err != nil || len(m.Offers) == 0 {
			return
		}
		all, _ := pair{"a", "b"}.apply(nil, m, Offer{}, time.Now())
		var loaded []Offer
		if err := json.Unmarshal(encode(all), &loaded); err != nil || len(loaded) != len(m.Offers) || len(loaded) > MaxOpen {
			t.Errorf("stored %d of %d offers: %v", len(loaded), len(m.Offers), err)
		}
	})
}
