package machine

import (
	"os"
	"path/filepath"
	"testing"
)

func TestDamagedOwnerChangesNoKey(t *testing.T) {
	for _, text := range []string{"", tagOf("first")[:8], "garbage\n"} {
		s, keys := Store{StateHome: t.TempDir()}, map[string]string{}
		check := func(systems ...string) {
			for _, system := range systems {
				id, err := s.identityOn(system)
				if err != nil {
					t.Fatal(err)
				}
				if want, ok := keys[system]; ok && id.AuthorizedKey() != want {
					t.Errorf("with %q as the owner, the %s system has a new key", text, system)
				}
				keys[system] = id.AuthorizedKey()
			}
		}
		check("first", "second")
		if err := os.WriteFile(filepath.Join(s.Dir(), "system"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		check("second", "first", "second")
	}
}
