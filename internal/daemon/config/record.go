package config

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"

	"resonate/internal/daemon/service"
	"resonate/internal/folder"
	"resonate/internal/folder/migrate"
	"resonate/internal/folder/statefile"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/pkg/fs/durable"
)

// A folder has one record of its settings: its configuration file, or else the flags of its last daemon. Every way to
// open the folder starts from that record.

// rules are the keys that say what is done to a folder's files.
var rules = []string{"mode", "history-age", "history-size", "hold", "conflict", "exclude", "keep-owner", "file-mode", "dir-mode", "lazy", "cache-size"}

// IsRule reports whether a key says what is done to a folder's files. Every opener obeys these.
func IsRule(key string) bool { return slices.Contains(rules, key) }

// SameRules reports whether two settings have the same rules.
func (s *Settings) SameRules(other *Settings) bool {
	return !slices.ContainsFunc(rules, func(key string) bool { return s.Value(key) != other.Value(key) })
}

// Record returns the file with the settings of the folder top, or one without a path if it has none. Only a
// configuration file has a name.
func (h Homes) Record(top, home string) (File, error) {
	files := h.filesFor(top, home)
	if len(files) == 0 {
		f, _ := h.lastDaemon(top)
		return f, nil
	}
	for _, other := range files[1:] {
		if !files[0].settings(home).SameRules(other.settings(home)) {
			cause := fmt.Sprintf("%s and %s give %s different rules", display.Name(files[0].Path), display.Name(other.Path), display.Name(top))
			return File{}, failure.Usage{Cause: cause, Remedy: "remove one of the two"}
		}
	}
	return files[0], nil
}

// RecordedSettings returns the valid settings in the Record of the folder top.
func (h Homes) RecordedSettings(top, home string) *Settings {
	if f, err := h.Record(top, home); err == nil && f.Path != "" {
		return f.settings(home)
	}
	return New()
}

// settings returns the valid settings of a file.
func (f File) settings(home string) *Settings {
	s := New()
	s.Fill(f, home)
	return s
}

// lastDaemon returns the file with the settings of the last daemon of the folder top, and whether there is one.
func (h Homes) lastDaemon(top string) (File, bool) {
	f, ok := h.stateFile(top, statefile.Settings)
	if !ok && f.Path != "" {
		text, _ := migrate.Settings(filepath.Dir(f.Path)) // opening the folder reports the error
		f.pending, ok = string(text), len(text) > 0
	}
	if !ok {
		return File{}, false
	}
	return f, true
}

// stateFile returns a file in the state of the folder top, and whether it exists.
func (h Homes) stateFile(top string, file *statefile.File) (File, bool) {
	state := folder.LastState(top, h.State)
	if state == "" {
		return File{}, false
	}
	return File{Path: file.Path(state), inState: true}, file.Exists(state)
}

// UsedByPasses reports whether passes or logins use the folder top, instead of a daemon that is merely stopped.
func (h Homes) UsedByPasses(top, home string) bool {
	_, used := h.stateFile(top, statefile.Passes)
	return used && !h.HasService(top, home)
}

// HasService reports whether the folder top belongs to the host, or has a unit. It may be stopped.
func (h Homes) HasService(top, home string) bool {
	f, configured := h.FileFor(top, home)
	_, installed := service.Installed(h.Config, f.Name)
	return configured && (installed || h.IsHosted(f.Name))
}

// LastPass returns the file with the rules and peers that the last pass had as flags, unless the folder's configuration
// was changed since.
func (h Homes) LastPass(top, home string) (File, bool) {
	f, _ := h.stateFile(top, statefile.Passes)
	pass, err := os.Stat(f.Path)
	if err != nil {
		return File{}, false
	}
	if named, ok := h.FileFor(top, home); ok {
		if edited, err := os.Stat(named.Path); err == nil && edited.ModTime().After(pass.ModTime()) {
			return File{}, false
		}
	}
	return f, true
}

// Inherit takes from a file the wanted settings that have no other source. Ignore patterns add up instead, so that one
// -exclude does not lift the others. Call it after Resolve.
func (s *Settings) Inherit(f File, home string, wanted func(key string) bool) error {
	from := New()
	if err := f.problemsError(from.Fill(f, home)); err != nil {
		return err
	}
	from.Dir = s.Dir
	if err := from.resolveExclude(); err != nil {
		return err
	}
	for key, o := range from.from {
		_, has := s.from[key]
		o.inherited = true
		switch {
		case key == "dir" || !wanted(key):
			continue
		case key == "exclude":
			s.Exclude = addPatterns(from.Exclude, s.Exclude)
		case !has:
			copyValue(s.Flags.Lookup(key), from.Flags.Lookup(key))
		}
		if !has {
			s.from[key] = o
		}
	}
	return nil
}

func addPatterns(list, more patternList) patternList {
	listed := make(map[string]bool, len(list))
	for _, p := range list {
		listed[p] = true
	}
	return slices.Concat(list, slices.DeleteFunc(slices.Clone(more), func(p string) bool { return listed[p] }))
}

// Reset gives a setting its default value, as if it had no source.
func (s *Settings) Reset(key string) {
	if f := s.Flags.Lookup(key); f != nil {
		copyValue(f, New().Flags.Lookup(key))
		delete(s.from, key)
	}
}

// copyValue sets a flag to the value of the same flag of other settings.
func copyValue(to, from *flag.Flag) {
	if v := reflect.ValueOf(to.Value); v.Kind() == reflect.Pointer {
		v.Elem().Set(reflect.ValueOf(from.Value).Elem())
	} else { // of flag.TextVar, which reads what it prints
		_ = to.Value.Set(from.Value.String())
	}
}

// RecordDaemon stores the settings of a daemon. state is the state directory of its node. Those from a configuration
// file are included, for the day on which that file is lost, or names another path by mistake.
func (s *Settings) RecordDaemon(state string) error {
	err := s.store(state, statefile.Settings, func(key string) bool {
		return key != "exclude" && (key != "relay" || s.RelayInFile()) // the node remembers these, and the user may remove them
	})
	if err != nil {
		return err
	}
	return statefile.Passes.Remove(state)
}

// RecordPass notes that a pass has used the folder, and with which flags. Later passes do not read that. It is for
// commands such as held, whose node must not send or expire what the passes keep.
func (s *Settings) RecordPass(state string) error {
	return s.store(state, statefile.Passes, func(key string) bool {
		return s.Given(key) && (key == "peer" || IsRule(key) && key != "exclude")
	})
}

// RecordLogin notes that a login has used a folder that no daemon has.
func RecordLogin(state string) error {
	if statefile.Settings.Exists(state) || statefile.Passes.Exists(state) {
		return nil
	}
	return New().RecordPass(state)
}

// CarryOver copies a record that is in the state of an earlier node to that of the folder's new one.
func (f File) CarryOver(state string) error {
	if !f.inState || filepath.Dir(f.Path) == state {
		return nil
	}
	text, err := os.ReadFile(f.Path)
	if f.pending != "" {
		text, err = []byte(f.pending), nil
	}
	if err != nil {
		return err
	}
	return durable.ReplaceFile(filepath.Join(state, filepath.Base(f.Path)), text)
}

// store writes the wanted settings that have a source to a file in a state directory.
func (s *Settings) store(state string, file *statefile.File, wanted func(key string) bool) error {
	text, err := s.lines(func(key string) bool { return key != "dir" && wanted(key) })
	if err != nil {
		return err
	}
	return file.Write(state, []byte(text))
}

// Unconfigure removes a generated, unedited configuration of the folder top, and reports whether it did. Its settings
// stay the folder's record.
func (h Homes) Unconfigure(f File, top, home string) (bool, error) {
	text, problems := f.read()
	s := New()
	if state := folder.LastState(top, h.State); problems == nil && unchanged(text) && state != "" && s.parse(f.Path, text, home) == nil {
		if err := s.store(state, statefile.Settings, anyKey); err != nil {
			return false, fmt.Errorf("keep the settings of %s: %w", display.Name(top), err)
		}
	}
	return f.removeUnchanged()
}

func anyKey(string) bool { return true }

// Dropped returns the direction and the history limits that the folder's last daemon had, and that s has
// nothing in place of. Each is written as a flag.
func (h Homes) Dropped(s *Settings) (flags []string) {
	f, ok := h.lastDaemon(s.Dir)
	last := New()
	if !ok || last.Fill(f, "") != nil {
		return nil
	}
	for _, key := range []string{"mode", "history-age", "history-size"} {
		if _, has := s.from[key]; !has && last.Value(key) != s.Value(key) {
			flags = append(flags, "-"+key+" "+last.Value(key))
		}
	}
	return flags
}

// Overrides returns the keys whose flags or variables differ from a configuration file.
func (s *Settings) Overrides(f File, home string) []string {
	stored := f.settings(home)
	return slices.DeleteFunc(s.GivenKeys(), func(key string) bool { return key == "exclude" || s.Value(key) == stored.Value(key) })
}

// GivenKeys returns the keys of a configuration file that come from flags or variables, except dir.
func (s *Settings) GivenKeys() []string {
	return slices.DeleteFunc(Keys(), func(key string) bool { return key == "dir" || !s.Given(key) })
}

// Value returns a setting as its flag prints it. The default of discover is "", because false turns it off.
func (s *Settings) Value(key string) string {
	if key == "discover" && !s.Discover && !s.Has(key) {
		return ""
	}
	return s.Flags.Lookup(key).Value.String()
}
