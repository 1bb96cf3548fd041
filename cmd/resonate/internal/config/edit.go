package config

import (
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"

	"resonate/cmd/resonate/internal/display"
	"resonate/durable"
	"resonate/folder"
)

// A Draft is the text of a configuration file that is being edited. Edits keep the user's comments and other lines.
type Draft struct {
	File File
	home string
	old  string // "": the file does not exist
	text string
}

// Draft reads the configuration of the folder top, or begins one. If the folder's daemon last ran with flags instead,
// the draft has those too, unless the user has edited the file.
func (h Homes) Draft(top, home string) (*Draft, error) {
	f, found, err := h.FileOf(top, home)
	if err != nil {
		return nil, err
	}
	d := &Draft{File: f, home: home}
	if found {
		var problems []Problem
		if d.old, problems = f.read(); problems == nil {
			problems = New().Parse(f.Path, d.old, home)
		}
		d.text, err = d.old, ProblemsError(problems)
	} else {
		d.File = h.unused(f.Name)
		s := New()
		s.Dir = top
		d.text, err = s.Text()
	}
	if err != nil || !unchanged(d.text) {
		return d, err
	}
	last := New()
	if last.Fill(h.lastFlags(top), home) != nil {
		return d, nil
	}
	for _, key := range slices.Sorted(maps.Keys(last.from)) {
		if key != "dir" { // the folder may have been moved since
			err = errors.Join(err, d.put(last.Flags.Lookup(key)))
		}
	}
	return d, err
}

// unused returns a file that does not exist, called name or name with a number.
func (h Homes) unused(name string) File {
	free := name
	for i := 2; ; i++ {
		if _, err := os.Lstat(h.Path(free)); err != nil {
			return File{Name: free, Path: h.Path(free)}
		}
		free = fmt.Sprintf("%.56s-%d", name, i)
	}
}

// Settings returns the settings that the draft has now.
func (d *Draft) Settings() *Settings {
	s := New()
	s.Parse(d.File.Path, d.text, d.home) // a draft is always valid
	return s
}

// Set gives a key a value in the syntax of its flag. An empty value restores the default.
func (d *Draft) Set(key, value string) error {
	f, err := Value(key, value)
	if err != nil {
		return err
	}
	return d.put(f)
}

// Value returns the flag of a key, set to value. An empty value is the default.
func Value(key, value string) (*flag.Flag, error) {
	f := New().Flags.Lookup(key)
	if f == nil || flagOnly[key] != "" {
		return nil, fmt.Errorf("there is no setting %s", display.Name(key))
	}
	if value == "" {
		return f, nil
	}
	if err := f.Value.Set(value); err != nil {
		return nil, fmt.Errorf("invalid value %q for %s: %w", value, key, err)
	}
	return f, nil
}

// put replaces the lines of a flag's key, or appends one. It removes a key whose value is empty.
func (d *Draft) put(f *flag.Flag) error {
	value, err := literal(f)
	if err != nil {
		return err
	}
	var line []string
	if f.Value.String() != "" {
		line = []string{fmt.Sprintf("%s = %s\n", f.Name, value)}
	}
	lines := slices.Collect(strings.Lines(strings.TrimSuffix(d.text, "\n") + "\n"))
	from, to := linesOf(lines, f.Name)
	text := strings.Join(slices.Replace(lines, from, to, line...), "")
	if unchanged(d.text) {
		_, rest, _ := strings.Cut(text, "\n")
		text = fmt.Sprintf(configHead, configSum(rest)) + rest
	}
	if err := ProblemsError(New().Parse(d.File.Path, text, d.home)); err != nil {
		return err
	}
	d.text = text
	return nil
}

// linesOf returns the range of lines that define a key, or the empty range at the end.
func linesOf(lines []string, key string) (from, to int) {
	for to = 1; to <= len(lines); to++ {
		var values map[string]any
		if _, err := toml.Decode(strings.Join(lines[from:to], ""), &values); err != nil {
			continue // the value has more lines
		}
		if _, ok := values[key]; ok {
			return from, to
		}
		from = to
	}
	return len(lines), len(lines)
}

// Save writes the draft. The returned function restores the previous file.
func (d *Draft) Save() (undo func() error, err error) {
	switch d.old {
	case d.text:
		return func() error { return nil }, nil
	case "":
		return func() error { return os.Remove(d.File.Path) }, d.File.Create(d.text)
	}
	path, err := filepath.EvalSymlinks(d.File.Path) // a link into the user's dotfiles stays a link
	if err == nil {
		err = durable.ReplaceFile(path, []byte(d.text))
	}
	if err != nil {
		return nil, fmt.Errorf("write configuration: %w", err)
	}
	return func() error { return durable.ReplaceFile(path, []byte(d.old)) }, nil
}

// RecordFlags stores the settings of a daemon that runs without a named configuration, for Draft.
func (h Homes) RecordFlags(s *Settings) error {
	if s.File.Name != "" {
		_, err := h.DropFlags(s.Dir)
		return err
	}
	lasting := s.Clone()
	delete(lasting.from, "exclude") // the patterns are stored already, and the user may remove them
	if !s.RelayInFile() {           // likewise
		delete(lasting.from, "relay")
	}
	text, err := lasting.Text()
	if err != nil {
		return err
	}
	return durable.ReplaceFile(h.lastFlags(s.Dir).Path, []byte(text))
}

// DropFlags removes what RecordFlags stored for the folder top. The returned function restores it.
func (h Homes) DropFlags(top string) (undo func() error, err error) {
	path := h.lastFlags(top).Path
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return func() error { return nil }, nil
	}
	if err == nil {
		err = os.Remove(path)
	}
	return func() error { return durable.ReplaceFile(path, text) }, err
}

// lastFlags returns the file of RecordFlags. Its path is empty if the folder has no node.
func (h Homes) lastFlags(top string) File {
	state, err := folder.StateOf(top, h.State)
	if err != nil {
		return File{}
	}
	return File{Path: filepath.Join(state, "flags.toml")}
}

// configHead is the first line of a generated configuration. Its checksum covers the rest, and shows whether the user
// has edited the file.
const configHead = "# Written by resonate service install, and removed by uninstall as long as nobody has changed it (%x).\n"

func configSum(rest string) []byte {
	sum := sha256.Sum256([]byte(rest))
	return sum[:4]
}

// Text formats the folder and the settings from flags and variables as a configuration file.
func (s *Settings) Text() (string, error) {
	var b strings.Builder
	var problems []error
	b.WriteString("# Its keys are the flags of the daemon: see resonate help daemon.\n\n")
	s.Flags.VisitAll(func(f *flag.Flag) {
		known := New().Flags.Lookup(f.Name) != nil && flagOnly[f.Name] == ""
		if !known || f.Name != "dir" && s.from[f.Name].from == "" {
			return
		}
		text, err := literal(f)
		if err != nil {
			problems = append(problems, fmt.Errorf("write %s to a configuration: %w", f.Name, err))
		}
		fmt.Fprintf(&b, "%s = %s\n", f.Name, text)
	})
	return fmt.Sprintf(configHead, configSum(b.String())) + b.String(), errors.Join(problems...)
}

// unchanged reports whether a generated configuration is unedited.
func unchanged(text string) bool {
	head, rest, _ := strings.Cut(text, "\n")
	return head+"\n" == fmt.Sprintf(configHead, configSum(rest))
}

// Create writes a new file. It fails if the file exists.
func (f File) Create(text string) error {
	if err := os.MkdirAll(filepath.Dir(f.Path), 0o700); err != nil {
		return fmt.Errorf("create the configuration directory: %w", err)
	}
	file, err := os.OpenFile(f.Path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("write configuration: %w", err)
	}
	_, err = file.WriteString(text)
	if err = errors.Join(err, file.Close()); err != nil {
		return fmt.Errorf("write configuration: %w", errors.Join(err, os.Remove(f.Path)))
	}
	return nil
}

// RemoveUnchanged removes the file if it is generated and unedited, and reports whether it did.
func (f File) RemoveUnchanged() (bool, error) {
	text, err := os.ReadFile(f.Path)
	if errors.Is(err, os.ErrNotExist) || err == nil && !unchanged(string(text)) {
		return false, nil
	}
	if err == nil {
		err = os.Remove(f.Path)
	}
	if err != nil {
		return false, fmt.Errorf("remove configuration: %w", err)
	}
	return true, nil
}
