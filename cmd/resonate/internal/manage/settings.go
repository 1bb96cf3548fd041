package manage

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/locate"
	"resonate/folder"
	"resonate/node"
	"resonate/web"
)

// editable lists the configuration keys that the page can change.
var editable = []string{"max-send", "max-recv", "relay"}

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
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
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
		restart := false
		steps.add(func() error { // runs after the previous configuration is back
			if !restart {
				return nil
			}
			return m.start(ctx, top, new(rollback))
		})
		if err := save(draft, steps); err != nil {
			return err
		}
		undo, err := m.homes.DropFlags(top) // the file has them now, and they would override the changes
		if err != nil {
			return err
		}
		steps.add(undo)
		if restart = needsRestart(ctx, top, changed); !restart {
			return nil
		}
		if err := stop(ctx, top); err != nil {
			return err
		}
		return m.start(ctx, top, steps)
	})
	return now, err
}

// edit puts changes into a draft whose settings are shown as before, and returns the values that it has set.
func edit(draft *config.Draft, before, changes web.Settings) (web.Settings, error) {
	changed := web.Settings{}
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
		changed[key] = value
	}
	return changed, nil
}

// needsRestart applies settings to the folder's daemon, and reports whether one runs that could not apply them all.
func needsRestart(ctx context.Context, top string, settings web.Settings) bool {
	client, err := locate.Dial(ctx, top)
	if err != nil {
		return false
	}
	defer client.Close()
	restart, err := client.Configure(ctx, settings)
	return err != nil || len(restart) > 0
}
