package machine

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/BurntSushi/toml"

	"resonate/durable"
)

// Settings apply to the whole machine. A zero value is not set.
type Settings struct {
	Name     string   `toml:"name,omitempty"`
	Port     *int     `toml:"port,omitempty"` // the host's; 0: any
	Listen   string   `toml:"listen,omitempty"`
	Web      *int     `toml:"web,omitempty"` // the port of the page; 0: any
	Relay    string   `toml:"relay,omitempty"`
	Discover bool     `toml:"discover,omitempty"`
	MaxSend  Size     `toml:"max-send,omitempty"`
	MaxRecv  Size     `toml:"max-recv,omitempty"`
	Folders  []string `toml:"folders,omitempty"` // the names of the configurations that the host runs
}

// A Size is a number of bytes as the user has written it, such as "2MB".
type Size string

// UnmarshalTOML accepts a string or an integer.
func (s *Size) UnmarshalTOML(value any) error {
	switch v := value.(type) {
	case string:
		*s = Size(v)
	case int64:
		*s = Size(strconv.FormatInt(v, 10))
	default:
		return errors.New(`want a size such as "2MB"`)
	}
	return nil
}

// SettingsPath returns the file with the machine's settings. Earlier releases would take a file beside those of the
// folders for a folder's.
func (s Store) SettingsPath() string {
	return filepath.Join(s.ConfigHome, "resonate", "machine", "settings.toml")
}

// Settings reads the machine's settings. Without a file, none is set.
func (s Store) Settings() (Settings, error) {
	settings, _, err := s.readSettings()
	return settings, err
}

func (s Store) readSettings() (settings Settings, text []byte, err error) {
	if s.ConfigHome == "" {
		return settings, nil, nil
	}
	if text, err = os.ReadFile(s.SettingsPath()); err == nil {
		settings, err = parseSettings(text)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return settings, nil, fmt.Errorf("read %s: %w", s.SettingsPath(), err)
	}
	return settings, text, nil
}

func parseSettings(text []byte) (settings Settings, err error) {
	meta, err := toml.Decode(string(text), &settings)
	if unknown := meta.Undecoded(); err == nil && len(unknown) > 0 {
		err = fmt.Errorf("unknown key %q: want name, port, listen, web, relay, discover, max-send, max-recv or folders", unknown[0].String())
	}
	return settings, err
}

// UpdateSettings changes the machine's settings atomically. It writes nothing if change fails, or changes nothing.
func (s Store) UpdateSettings(change func(*Settings) error) error {
	return locked(s.ConfigHome, filepath.Dir(s.SettingsPath()), func() error {
		settings, text, err := s.readSettings()
		if err != nil {
			return err
		}
		before := settings.encode()
		if err := change(&settings); err != nil || bytes.Equal(before, settings.encode()) {
			return err
		}
		path := s.SettingsPath()
		if target, err := filepath.EvalSymlinks(path); err == nil {
			path = target
		}
		if err := durable.ReplaceFile(path, edited(text, before, settings.encode())); err != nil {
			return fmt.Errorf("write %s: %w", path, err)
		}
		return nil
	})
}

// encode returns a line for each setting.
func (s Settings) encode() []byte {
	text, _ := toml.Marshal(s) // all its types can be encoded
	return text
}

// edited returns the user's text with only the lines changed that differ between two encoded settings. It returns after
// itself if that would have another meaning, as with a value of several lines.
func edited(text, before, after []byte) []byte {
	split := func(b []byte) []string { return slices.Collect(strings.Lines(string(b))) }
	lines, old, wanted := split(text), split(before), split(after)
	if n := len(lines); n > 0 && !strings.HasSuffix(lines[n-1], "\n") {
		lines[n-1] += "\n"
	}
	for _, line := range slices.Concat(old, wanted) {
		if slices.Contains(old, line) && slices.Contains(wanted, line) {
			continue
		}
		sameKey := func(other string) bool { return keyIn(other) == keyIn(line) }
		replacement := ""
		if i := slices.IndexFunc(wanted, sameKey); i >= 0 {
			replacement = wanted[i]
		}
		if i := slices.IndexFunc(lines, sameKey); i >= 0 {
			lines[i] = replacement
		} else {
			lines = append(lines, replacement)
		}
	}
	result := []byte(strings.Join(lines, ""))
	got, err := parseSettings(result)
	if want, _ := parseSettings(after); err != nil || !reflect.DeepEqual(got, want) {
		return after
	}
	return result
}

func keyIn(line string) string {
	key, _, _ := strings.Cut(line, "=")
	return strings.TrimSpace(key)
}
