package config

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"resonate/internal/folder"
	"resonate/internal/network/machine"
	"resonate/pkg/fs/durable"
)

// A MachineStore is the files of this machine, with its settings.
type MachineStore struct{ machine.Store }

// Store returns the files of this machine.
func (h Homes) Store() MachineStore {
	return MachineStore{machine.Store{StateHome: h.State, ConfigHome: h.Config}}
}

// Settings reads the machine's settings. Without a file, none is set. With an error, it returns the valid ones.
func (s MachineStore) Settings() (machine.Settings, error) {
	stored, _, err := s.read()
	return stored, err
}

func (s MachineStore) read() (stored machine.Settings, text string, err error) {
	f := File{Path: s.SettingsPath(), anyMode: true}
	if _, err := os.Stat(f.Path); folder.Absent(err) || s.ConfigHome == "" {
		return stored, "", nil
	}
	text, problems := f.read()
	if problems == nil {
		stored, problems = parseMachine(f.Path, text)
	}
	return stored, text, ProblemsError(problems[:min(len(problems), 1)])
}

func parseMachine(path, text string) (machine.Settings, []Problem) {
	stored := machine.Settings{Values: map[string]string{}}
	keys := schema{flags: newMachineFlags().set, example: `max-send = "2MB"`, emptyIsDefault: true}
	problems := keys.parse(path, text, func(k *configKey, _ int) error {
		if k.name == foldersKey {
			stored.Folders = k.texts
		} else if len(k.texts) > 0 {
			stored.Values[k.name] = k.texts[0]
		}
		return nil
	})
	return stored, problems
}

// UpdateSettings changes the machine's settings atomically, and keeps the user's other lines. It writes nothing if
// change fails or changes nothing. It refuses a file with a mistake, unless the change replaces that.
func (s MachineStore) UpdateSettings(change func(*machine.Settings) error) error {
	return s.LockSettings(func() error {
		before, old, mistake := s.read()
		if mistake != nil && old == "" {
			return mistake
		}
		after := machine.Settings{Values: before.Values, Folders: slices.Clone(before.Folders)}
		if err := change(&after); err != nil {
			return err
		}
		text, err := editMachine(old, before, after)
		if err != nil {
			return err
		}
		path := s.SettingsPath()
		if _, problems := parseMachine(path, text); problems != nil || text == old {
			return ProblemsError(problems)
		}
		if target, err := filepath.EvalSymlinks(path); err == nil {
			path = target
		}
		if err := durable.ReplaceFile(path, []byte(text)); err != nil {
			return fmt.Errorf("write %s: %w", path, err)
		}
		return nil
	})
}

// asTyped returns a flag that prints a string as the user has spelled it.
func asTyped(f *flag.Flag, value string) *flag.Flag {
	if kindOf(f) != kindText {
		return f
	}
	var set flag.FlagSet
	set.String(f.Name, value, "")
	return set.Lookup(f.Name)
}

// editMachine replaces the lines of the keys that differ between two settings.
func editMachine(text string, before, after machine.Settings) (string, error) {
	flags, err := machineFlagsOf(after)
	put := func(f *flag.Flag, isSet bool) {
		if err == nil {
			text, err = withKey(text, f, isSet)
		}
	}
	for _, key := range MachineKeys {
		_, wasValid := before.Values[key]
		if value, given := after.Values[key]; value != before.Values[key] || given && !wasValid {
			put(asTyped(flags.set.Lookup(key), value), value != "")
		}
	}
	if !slices.Equal(before.Folders, after.Folders) {
		put(flags.set.Lookup(foldersKey), len(after.Folders) > 0)
	}
	return text, err
}
