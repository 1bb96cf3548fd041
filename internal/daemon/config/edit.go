package config

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"resonate/internal/folder"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/pkg/fs/durable"
	"resonate/pkg/fs/private"
)

// A Draft is the text of a configuration file that is being edited. Edits keep the user's comments and other lines.
type Draft struct {
	File  File
	Taken []string // what a new file has from the folder's last daemon, as KEY = VALUE

	homes Homes
	home  string
	old   string // "": the file does not exist
	text  string
}

// Draft reads the configuration of the folder top. If it has none, Draft begins one with the flags of its last daemon.
func (h Homes) Draft(top, home string) (*Draft, error) {
	f, found := h.FileOf(top, home)
	if !found {
		return h.NewDraft(h.unused(f.Name), top, home)
	}
	d, err := h.DraftOf(f, home)
	if err != nil {
		return nil, err
	}
	if s := d.Settings(); locate.RealPath(s.Dir) != locate.RealPath(top) { // the folder was moved
		s.Dir = top
		return d, d.put(s.Flags.Lookup("dir"))
	}
	return d, nil
}

// DraftOf reads a configuration file.
func (h Homes) DraftOf(f File, home string) (*Draft, error) {
	text, problems := f.read()
	if problems == nil {
		problems = New().parse(f.Path, text, home)
	}
	if problems != nil {
		return nil, ProblemsError(problems)
	}
	return &Draft{File: f, homes: h, home: home, old: text, text: text}, nil
}

// NewDraft begins the configuration f of the folder top, with the flags of its last daemon.
func (h Homes) NewDraft(f File, top, home string) (d *Draft, err error) {
	s := New()
	s.Dir = top
	if last, ok := h.lastDaemon(top); ok {
		if err := s.Inherit(last, home, anyKey); err != nil {
			return nil, err
		}
	}
	d = &Draft{File: f, homes: h, home: home}
	taken, _ := s.lines(func(key string) bool { return key != "dir" }) // Text has the same error
	d.Taken = strings.FieldsFunc(taken, func(r rune) bool { return r == '\n' })
	d.text, err = s.text()
	return d, err
}

// FollowMove writes the new path of a folder that was moved to its configuration. Once the folder is claimed there,
// nothing else would link the two.
func (h Homes) FollowMove(top, home string) error {
	if folder.MovedFrom(top, h.State) == "" {
		return nil
	}
	f, ok := h.FileFor(top, home)
	if !ok {
		return nil
	}
	d, err := h.Draft(top, home)
	if err == nil {
		_, err = d.Save()
	}
	if err != nil {
		return failure.New("the folder was moved to "+display.Name(top), err, "set dir in "+display.Name(f.Path)+" to that path")
	}
	return nil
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
	s.File = d.File
	s.parse(d.File.Path, d.text, d.home) // a draft is always valid
	return s
}

// Check returns an error if a daemon would refuse the draft, or if it has taken the port of another configuration.
func (d *Draft) Check() error {
	s, before := d.Settings(), New()
	if err := s.Check(); err != nil {
		return err
	}
	if before.parse(d.File.Path, d.old, d.home); d.old != "" && before.Port == s.Port {
		return nil
	}
	files, err := d.homes.Files()
	for _, f := range files {
		other := New()
		if f.Path == d.File.Path || other.Fill(f, d.home) != nil { // its daemon does not start
			continue
		}
		for _, p := range s.Clashes([]*Settings{other}) {
			remedy := "choose another with -port"
			if p.Key == "dir" {
				remedy = "its service is installed with: resonate service install -name " + f.Name
			}
			return failure.New("configure "+display.Name(s.Dir), errors.New(p.Key+": "+p.Cause), remedy)
		}
	}
	return err
}

// Take writes the settings that come from flags and variables to the draft. Ignore patterns are added to its own.
func (d *Draft) Take(flags *Settings) error {
	s, own := flags.Clone(), d.Settings()
	s.Dir = own.Dir
	if err := s.Resolve(); err != nil {
		return err
	}
	s.Exclude = addPatterns(own.Exclude, s.Exclude)
	for _, key := range s.GivenKeys() {
		if err := d.put(s.Flags.Lookup(key)); err != nil {
			return err
		}
	}
	return nil
}

// Set gives a key a value in the syntax of its flag, or several if the flag may be repeated. An empty value restores
// the default.
func (d *Draft) Set(key string, values ...string) error {
	s := New()
	s.Dir = d.Settings().Dir
	if key == "dir" {
		return errors.New("dir cannot be set: move the folder, and run resonate start with its new path")
	}
	for _, value := range values {
		if err := s.Set(key, value); err != nil {
			return err
		}
		if err := CheckTyped(key, value); err != nil && !d.Settings().hasValue(key, value) {
			return fmt.Errorf("invalid value %q for %s: %w", value, key, err)
		}
	}
	if err := s.Resolve(); err != nil {
		return err
	}
	if key == "discover" { // its default is neither true nor false
		return d.write(s.Flags.Lookup(key), cmp.Or(values...) != "")
	}
	return d.put(s.Flags.Lookup(key))
}

// Set sets a key of a configuration file as its flag does. An empty value restores the default.
func (s *Settings) Set(key, value string) error {
	f := s.Flags.Lookup(key)
	switch {
	case f == nil || flagOnly[key] != "":
		return fmt.Errorf("there is no setting %s", display.Name(key))
	case value == "":
		s.Reset(key)
	default:
		if err := f.Value.Set(value); err != nil {
			return fmt.Errorf("invalid value %q for %s: %w", value, key, err)
		}
	}
	return nil
}

// put replaces the lines of a flag's key, or appends one. It removes a key whose value is empty.
func (d *Draft) put(f *flag.Flag) error {
	return d.write(f, f.Value.String() != "")
}

func (d *Draft) write(f *flag.Flag, isSet bool) error {
	text, err := withKey(d.text, f, isSet)
	if err != nil {
		return err
	}
	if unchanged(d.text) {
		_, rest, _ := strings.Cut(text, "\n")
		text = fmt.Sprintf(configHead, configSum(rest)) + rest
	}
	if err := ProblemsError(New().parse(d.File.Path, text, d.home)); err != nil {
		return err
	}
	d.text = text
	d.Taken = slices.DeleteFunc(d.Taken, func(line string) bool { return strings.HasPrefix(line, f.Name+" = ") })
	return nil
}

// withKey returns text with a line for the value of f in place of its key's lines, or with none.
func withKey(text string, f *flag.Flag, isSet bool) (string, error) {
	value, err := literal(f)
	line := ""
	if isSet {
		line = fmt.Sprintf("%s = %s\n", f.Name, value)
	}
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	from, to := placeOf(text, f.Name)
	return text[:from] + line + text[to:], err
}

// Save writes the draft. The returned function restores the previous file.
func (d *Draft) Save() (undo func() error, err error) {
	switch d.old {
	case d.text:
		return func() error { return nil }, nil
	case "":
		return func() error { return os.Remove(d.File.Path) }, d.File.create(d.text)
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

// configHead is the first line of a generated configuration. Its checksum covers the rest, and shows whether the user
// has edited the file.
const configHead = "# Written by resonate service install, and removed by uninstall as long as nobody has changed it (%x).\n"

func configSum(rest string) []byte {
	sum := sha256.Sum256([]byte(rest))
	return sum[:4]
}

// text formats the folder and the settings that have a source as a configuration file.
func (s *Settings) text() (string, error) {
	lines, err := s.lines(anyKey)
	rest := "# Its keys are the flags of the daemon: see resonate help daemon.\n\n" + lines
	return fmt.Sprintf(configHead, configSum(rest)) + rest, err
}

// lines formats those of the folder and of the settings with a source that are wanted, one a line.
func (s *Settings) lines(wanted func(key string) bool) (string, error) {
	var b strings.Builder
	var problems []error
	for _, key := range Keys() {
		if _, has := s.from[key]; !has && key != "dir" || !wanted(key) {
			continue
		}
		text, err := literal(s.Flags.Lookup(key))
		if err != nil {
			problems = append(problems, fmt.Errorf("write %s to a configuration: %w", key, err))
		}
		fmt.Fprintf(&b, "%s = %s\n", key, text)
	}
	return b.String(), errors.Join(problems...)
}

// unchanged reports whether a generated configuration is unedited.
func unchanged(text string) bool {
	head, rest, _ := strings.Cut(text, "\n")
	return head+"\n" == fmt.Sprintf(configHead, configSum(rest))
}

// create writes a new file. It fails if the file exists.
func (f File) create(text string) error {
	if err := private.MkdirAll(filepath.Dir(f.Path)); err != nil {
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

// removeUnchanged removes the file if it is generated and unedited, and reports whether it did.
func (f File) removeUnchanged() (bool, error) {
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
