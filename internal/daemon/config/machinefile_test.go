package config

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"resonate/internal/network/machine"
)

func TestUpdateSettingsKeepsTheUsersText(t *testing.T) {
	for _, row := range []struct{ before, after string }{
		{"", "name = \"desk\"\nport = 0\nfolders = [\"b\"]\n"},
		{"# mine\nmax-send = 500 # slow\nname='x'\nrelay = 'off'", "# mine\nmax-send = 500 # slow\nname = \"desk\"\nport = 0\nfolders = [\"b\"]\n"},
		{"folders = [\n'a',\n]\n", "folders = [\"a\", \"b\"]\nname = \"desk\"\nport = 0\n"},
		{"\ufefflisten = ''\nport = 99999\n", "listen = ''\nport = 0\nname = \"desk\"\nfolders = [\"b\"]\n"},
		{"nmae = 'x'\n", "nmae = 'x'\n"},
	} {
		h := Homes{Config: t.TempDir()}.Store()
		if err := os.MkdirAll(filepath.Dir(h.SettingsPath()), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(h.SettingsPath(), []byte(row.before), 0o600); err != nil {
			t.Fatal(err)
		}
		err := h.UpdateSettings(func(s *machine.Settings) error {
			s.Folders = append(s.Folders, "b")
			return errors.Join(SetMachine(s, "name", "desk"), SetMachine(s, "port", "0"), SetMachine(s, "relay", ""))
		})
		refused := err != nil && strings.Contains(err.Error(), `settings.toml:1: nmae: unknown key`)
		if text, _ := os.ReadFile(h.SettingsPath()); string(text) != row.after || refused != (row.before == row.after) {
			t.Errorf("%q: got %q, %v; want %q", row.before, text, err, row.after)
		}
	}
}
