package machine

import (
	"testing"

	"resonate/internal/network/members"
)

func TestEachSystemHasItsOwnKey(t *testing.T) {
	h := newHome(t)
	keys := map[string]members.Key{}
	for _, system := range []string{"original", "clone", "", "original", "clone", ""} {
		id, err := h.identityOn(system)
		if err != nil {
			t.Fatal(err)
		}
		for other, key := range keys {
			if (key == KeyOf(id)) != (other == system) {
				t.Errorf("the systems %q and %q: got the same key: %v", system, other, key == KeyOf(id))
			}
		}
		keys[system] = KeyOf(id)
	}
}

func TestNoHome(t *testing.T) {
	t.Chdir(t.TempDir())
	if id, err := (Store{}).Identity(); err == nil {
		t.Errorf("got the key %v", id.ID())
	}
	if k, err := (Store{}).Load(); err != nil || k.Of(node("a")) != nil || (Store{}).Name() == "" {
		t.Errorf("got %v, %v", k, err)
	}
}
