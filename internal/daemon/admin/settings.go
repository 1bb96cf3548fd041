package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"resonate/internal/daemon/config"
	"resonate/internal/folder"
	"resonate/internal/node"
	"resonate/internal/ui/display"
	"resonate/internal/ui/web"
)

// editable lists the configuration keys that the page can change.
var editable = []string{"max-send", "max-recv", "relay", "mode", "history-age", "history-size", "mount", "lazy", "cache-size"}

// Settings implements web.Manager.
func (m *Manager) Settings(_ context.Context, path string) (web.Settings, error) {
	top, err := m.known(path)
	if err != nil {
		return nil, err
	}
	draft, err := m.homes.Draft(top, m.env("HOME"))
	if err != nil {
		return nil, err
	}
	return m.editableOf(top, draft), nil
}

// editableOf returns the settings as the page shows them: with the relay that is in effect, and "" for none.
func (m *Manager) editableOf(top string, draft *config.Draft) web.Settings {
	flags, values := draft.Settings().Flags, web.Settings{}
	for _, key := range editable {
		values[key] = flags.Lookup(key).Value.String()
	}
	if values["relay"] = cmp.Or(values["relay"], m.rememberedRelay(top)); values["relay"] == node.RelayOff {
		values["relay"] = ""
	}
	return values
}

// rememberedRelay returns the relay that a folder uses unless its configuration names one, or "".
func (m *Manager) rememberedRelay(top string) string {
	state, err := folder.StateOf(top, m.homes.State)
	if err != nil {
		return ""
	}
	return node.RememberedRelay(state)
}

// Configure implements web.Manager.
func (m *Manager) Configure(ctx context.Context, path string, changes web.Settings) (now web.Settings, err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout+startTimeout)
	defer cancel()
	err = m.actOnKnown(path, func(top string, steps *rollback) error {
		draft, err := m.homes.Draft(top, m.env("HOME"))
		if err != nil {
			return err
		}
		changed, err := edit(draft, m.editableOf(top, draft), changes)
		if err != nil {
			return err
		}
		now = m.editableOf(top, draft)
		return m.change(ctx, top, draft, changed, steps)
	})
	return now, err
}

// edit puts changes into a draft whose settings are shown as before, and returns the keys that it has set.
func edit(draft *config.Draft, before, changes web.Settings) (changed []string, _ error) {
	for _, key := range slices.Sorted(maps.Keys(changes)) {
		value := strings.TrimSpace(changes[key])
		switch {
		case !slices.Contains(editable, key):
			return nil, fmt.Errorf("the setting %s cannot be changed here: edit %s", display.Name(key), display.Name(draft.File.Path))
		case key == "relay" && value == before[key]:
			continue
		case key == "relay" && value == "":
			value = node.RelayOff // also forgets a remembered relay
		}
		if err := draft.Set(key, value); err != nil {
			return nil, err
		}
		changed = append(changed, key)
	}
	return changed, nil
}
