package migrate

import (
	"bytes"
	"slices"

	"resonate/internal/folder/statefile"
)

// flagsFile is where 0.3 recorded the flags of the last daemon or pass, a line each. Only those about the folder's
// files were applied again, so only they go to settingsFile.
const flagsFile, settingsFile = "flags.toml", "settings.toml"

var keptFlags = []string{"mode", "history-age", "history-size", "hold", "conflict", "exclude", "keep-owner", "lazy", "cache-size"}

// convertFlags replaces flagsFile. If settingsFile exists, that is the newer one.
func convertFlags(p *Plan) ([]write, error) {
	writes, err := p.removals(flagsFile)
	if writes == nil {
		return nil, err
	}
	if _, exists, err := readStored(p.State, settingsFile); exists || err != nil {
		return writes, err
	}
	text, err := Settings(p.State)
	if len(text) > 0 {
		writes = slices.Insert(writes, 0, write{name: settingsFile, text: text})
	}
	return writes, err
}

// Settings returns the text that the migration will write to settings.toml in a state directory that lacks this file,
// or nothing. Settings are needed before a folder can be opened.
func Settings(state string) (text []byte, _ error) {
	flags, _, err := readStored(state, flagsFile)
	for line := range bytes.Lines(flags) {
		if key, _, _ := bytes.Cut(line, []byte("=")); slices.Contains(keptFlags, string(bytes.TrimSpace(key))) {
			text = append(text, line...)
		}
	}
	return text, err
}

// exposedFile is where 0.6 kept those lines of ignored-paths that were about the patterns of git.
const exposedFile = "git-exposed"

// mergeExposedPaths appends exposedFile to ignored-paths. A line that is there twice counts once.
func mergeExposedPaths(p *Plan) ([]write, error) {
	exposed, exists, err := readStored(p.State, exposedFile)
	if !exists {
		return nil, err
	}
	ignored, _, err := readStored(p.State, statefile.IgnoredPaths.Name)
	return []write{{name: statefile.IgnoredPaths.Name, text: append(ignored, exposed...)}, {name: exposedFile, remove: true}}, err
}

// removeOrigins removes the file in which 0.3 noted which nodes an offer had paired. It showed which nodes of 0.1 to
// 0.3 are on one machine. Such nodes cannot connect any more, and each names its machine itself once it is upgraded.
func removeOrigins(p *Plan) ([]write, error) { return p.removals("origins") }
