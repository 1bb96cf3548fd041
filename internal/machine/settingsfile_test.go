package machine

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestUpdateSettingsKeepsTheUsersText(t *testing.T) {
	for _, row := range []struct{ before, after string }{
		{"", "name = \"desk\"\nport = 0\nfolders = [\"b\"]\n"},
		{"# mine\nmax-send = 500 # slow\nname='x'\nrelay = 'r'", "# mine\nmax-send = 500 # slow\nname = \"desk\"\nport = 0\nfolders = [\"b\"]\n"},
		{"folders = [\n'a',\n]\n", "name = \"desk\"\nport = 0\nfolders = [\"a\", \"b\"]\n"},
		{"nmae = 'x'\n", "nmae = 'x'\n"},
	} {
		h := newHome(t)
		if err := os.MkdirAll(filepath.Dir(h.SettingsPath()), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(h.SettingsPath(), []byte(row.before), 0o600); err != nil {
			t.Fatal(err)
		}
		err := h.UpdateSettings(func(s *Settings) error {
			s.Name, s.Port, s.Relay, s.Folders = "desk", new(0), "", append(s.Folders, "b")
			return nil
		})
		refused := err != nil && strings.Contains(err.Error(), `settings.toml: unknown key "nmae"`)
		if text, _ := os.ReadFile(h.SettingsPath()); string(text) != row.after || refused != (row.before == row.after) {
			t.Errorf("%q: got %q, %v; want %q", row.before, text, err, row.after)
		}
	}
}
