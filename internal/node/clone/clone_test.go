package clone

import (
	"os"
	"path/filepath"
	"testing"

	"resonate/internal/folder/statefile"
)

func TestIs(t *testing.T) {
	state := t.TempDir()
	if Is(state, System{"1", "web1"}) {
		t.Error("a node without a record is a clone")
	}
	if err := Note(state, System{"1", "web1"}); err != nil || MayBe(state) {
		t.Fatal(err, MayBe(state))
	}
	for here, want := range map[System]bool{{"1", "web1"}: false, {"1", "renamed"}: false, {"2", "web1"}: false, {"2", "web2"}: true} {
		if got := Is(state, here); got != want {
			t.Errorf("on %v: got %v, want %v", here, got, want)
		}
	}
	if err := NoteRefused(state, InUse); err != nil || !Is(state, System{"1", "web1"}) {
		t.Errorf("after a refusal: got %v, and no clone", err)
	}
}

func TestDamageMakesNoClone(t *testing.T) {
	here := System{"2", "web2"}
	for _, row := range []struct{ name, text string }{
		{"systems", "garbage\n"},
		{"systems", "1 \"web1\"\n2"},
		{"systems", "1 \"web1\"\n\x00\x00\x00\n"},
		{"split", "garbage"},
		{"split", "in u"},
	} {
		state := t.TempDir()
		if err := os.WriteFile(filepath.Join(state, row.name), []byte(row.text), 0o600); err != nil {
			t.Fatal(err)
		}
		if Is(state, here) {
			t.Errorf("with %q in %s, the node is a clone", row.text, row.name)
		}
		if err := Note(state, here); err != nil || !Is(state, System{"3", "web3"}) {
			t.Errorf("with %q in %s, a later clone is not recognised (%v)", row.text, row.name, err)
		}
	}
}

func FuzzSystems(f *testing.F) {
	f.Add("1 \"web1\"\n2", "web\n2")
	state := f.TempDir()
	f.Fuzz(func(t *testing.T, text, host string) {
		if err := os.WriteFile(statefile.Systems.Path(state), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if here := (System{"3", host}); Note(state, here) != nil || Is(state, here) {
			t.Error("a node is a clone on the system that it has noted")
		}
	})
}
