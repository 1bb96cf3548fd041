package manage

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/locate"
	"resonate/web"
)

// editable lists the configuration keys that the page can change.
var editable = []string{"max-send", "max-recv"}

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
	return editableOf(draft), nil
}

func editableOf(draft *config.Draft) web.Settings {
	flags, values := draft.Settings().Flags, web.Settings{}
	for _, key := range editable {
		values[key] = flags.Lookup(key).Value.String()
	}
	return values
}

// Configure implements web.Manager.
func (m *Manager) Configure(ctx context.Context, path string, changes web.Settings) (now web.Settings, err error) {
	top, err := m.known(path)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	err = m.act(top, func(steps *rollback) error {
		draft, err := m.homes.Draft(top, m.env("HOME"))
		if err != nil {
			return err
		}
		if err := edit(draft, changes); err != nil {
			return err
		}
		now = editableOf(draft)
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
		if restart = needsRestart(ctx, top, now); !restart {
			return nil
		}
		if err := stop(ctx, top); err != nil {
			return err
		}
		return m.start(ctx, top, steps)
	})
	return now, err
}

func edit(draft *config.Draft, changes web.Settings) error {
	for _, key := range slices.Sorted(maps.Keys(changes)) {
		if !slices.Contains(editable, key) {
			return fmt.Errorf("the setting %s cannot be changed here: edit %s", display.Name(key), display.Name(draft.File.Path))
		}
		if err := draft.Set(key, strings.TrimSpace(changes[key])); err != nil {
			return err
		}
	}
	return nil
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
