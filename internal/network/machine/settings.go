package machine

import (
	"path/filepath"
	"regexp"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"resonate/pkg/fs/pathwatch"
	"resonate/pkg/text/textfile"
)

// Settings apply to the whole machine. The commands read and write them, with the parser of the folders' settings.
type Settings struct {
	Values  map[string]string // by key, in the syntax of the flags. The map is replaced, never changed
	Folders []string          // the names of the configurations that the host runs
}

// SettingsPath returns the file with the machine's settings. A file beside those of the folders would be taken for a
// folder's.
func (s Store) SettingsPath() string {
	return filepath.Join(s.ConfigHome, "resonate", "machine", "settings.toml")
}

// LockSettings calls do while no other caller changes that file.
func (s Store) LockSettings(do func() error) error {
	return locked(s.ConfigHome, filepath.Dir(s.SettingsPath()), do)
}

// nameLine matches a line that sets the name to a string. No other is decoded: the time for a table grows with the
// square of its keys.
var nameLine = regexp.MustCompile(`^\s*["']?name["']?\s*=\s*["']`)

// chosenName returns the name in the settings, or "". A mistake in another line must not rename the machine.
func (s Store) chosenName() string {
	if s.ConfigHome == "" {
		return ""
	}
	saved, _ := pathwatch.ReadFile(s.SettingsPath()) // resonate status reports that
	text, _ := textfile.Decode(saved)
	for line := range strings.Lines(string(textfile.Newlines(text))) {
		var setting struct{ Name string }
		if nameLine.MatchString(line) && toml.Unmarshal([]byte(line), &setting) == nil && setting.Name != "" {
			return setting.Name
		}
	}
	return ""
}
