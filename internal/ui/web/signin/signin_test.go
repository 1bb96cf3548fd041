package signin

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

const address = "127.0.0.1:7372"

// admits reports whether a browser with a grant can answer the challenge of s.
func admits(s *Store, g Grant) bool { return s.Valid(s.token(record{Browser{ID: g.ID}, g.Key})) }

func TestKeyOutlastsTheServerButTokenDoesNot(t *testing.T) {
	dir := t.TempDir()
	g := New(dir, address).Admit("", "Firefox")
	next := New(dir, address)
	if !admits(next, g) {
		t.Error("a restart has signed the browser out")
	}
	for _, token := range []string{g.Token, g.ID, g.ID + ".", "", ".", "a/b.c"} {
		if next.Valid(token) {
			t.Errorf("the token %q is valid", token)
		}
	}
	if admits(New(dir, "127.0.0.1:7000"), g) {
		t.Error("the sign-in is valid at another address")
	}
}

func TestExpiryAndRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(t.TempDir(), address)
		left, renewed := s.Admit("", ""), s.Admit("", "")
		time.Sleep(lifetime - time.Second)
		if again := s.Admit(renewed.Token, ""); again.ID != renewed.ID || again.Key != "" || !admits(s, left) {
			t.Errorf("got %+v, want the same sign-in without its key, and the other still valid", again)
		}
		time.Sleep(time.Second)
		if admits(s, left) || !admits(s, renewed) || len(s.List()) != 1 {
			t.Errorf("got %+v, want only the renewed one", s.List())
		}
	})
}

func TestAnotherProcessRevokes(t *testing.T) {
	dir := t.TempDir()
	s, other := New(dir, address), New(dir, "")
	a, b := s.Admit("", ""), s.Admit("", "")
	if err := other.Revoke(a.ID); err != nil || admits(s, a) || !admits(s, b) {
		t.Errorf("got %+v, %v; want only the second", s.List(), err)
	}
	if err := other.RevokeAll(); err != nil || admits(s, b) {
		t.Errorf("got %+v, %v; want none", s.List(), err)
	}
}

func TestSignInThatCannotBeSaved(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if s := New(file, address); !admits(s, s.Admit("", "")) {
		t.Error("the browser is not signed in")
	}
}
