package config

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"resonate/internal/folder/statefile"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/pkg/fs/private"
	"resonate/pkg/text/textfile"
)

// File is the TOML configuration file of one daemon. Its keys are the daemon's flags.
type File struct {
	Name string // the name for -config; "" if the file is in another directory
	Path string

	pending string // the text that the migration of the node will write to Path

	inState bool // resonate has written it to a node's state directory
	anyMode bool // other users may be able to write it
}

const (
	configExt     = ".toml"
	maxConfigSize = 1 << 20
	maxProblems   = 100 // a file of another kind has one in each line
)

// flagOnly lists the flags that a file may not set, with the reason.
var flagOnly = map[string]string{"fresh": "it would reset the node at every start: give it once, as a flag"}

// Problem is an error in a configuration file.
type Problem struct {
	file  string
	line  int    // 0: the file as a whole
	Key   string // "": none
	Cause string // includes the remedy
}

func (p Problem) Error() string {
	text := position(p.file, p.line) + ": "
	if p.Key != "" {
		text += display.Name(p.Key) + ": "
	}
	return text + p.Cause
}

// ProblemsError returns a usage error for the problems, or nil if there are none. A service manager does not retry
// after a usage error.
func ProblemsError(problems []Problem) error {
	switch len(problems) {
	case 0:
		return nil
	case 1:
		return failure.Usage{Cause: problems[0].Error(), Remedy: "check the file again with: resonate config check"}
	}
	return failure.Usage{Cause: fmt.Sprintf("%s (and %d more)", problems[0], len(problems)-1), Remedy: "see all: resonate config check"}
}

// problemsError is ProblemsError for the problems of this file.
func (f File) problemsError(problems []Problem) error {
	if f.inState && len(problems) > 0 {
		return failure.Usage{Cause: problems[0].Error(), Remedy: statefile.Settings.Remedy}
	}
	return ProblemsError(problems)
}

// read returns the text of the file. It refuses a file that another user can write, because the file controls what
// happens to a folder.
func (f File) read() (string, []Problem) {
	if f.pending != "" {
		return f.pending, nil
	}
	wrong := func(format string, args ...any) []Problem {
		return []Problem{{file: f.Path, Cause: fmt.Sprintf(format, args...)}}
	}
	st, err := os.Stat(f.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", wrong("it does not exist: create it with resonate start, or by hand (docs/settings.md)")
	case err != nil:
		return "", wrong("%v", errors.Unwrap(err))
	case !st.Mode().IsRegular():
		return "", wrong("it is not a regular file: replace it with one")
	case f.anyMode:
	case f.inState: // it is as safe as the node's key, and its disk may have no modes
	default:
		if err := checkWriters(f.Path, st); err != nil {
			return "", wrong("%v", err)
		}
	}
	file, err := os.Open(f.Path)
	if err != nil {
		return "", wrong("%v: give yourself access with %s", errors.Unwrap(err), locate.AccessAdvice("r", f.Path))
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxConfigSize+1))
	switch {
	case err != nil:
		return "", wrong("%v", err)
	case len(text) > maxConfigSize:
		return "", wrong("larger than %s: shorten it", display.Bytes(maxConfigSize))
	}
	return f.decode(text)
}

// decode converts the file to UTF-8, unless it is no valid text.
func (f File) decode(saved []byte) (string, []Problem) {
	text, err := textfile.Decode(saved)
	if err != nil {
		p := Problem{file: f.Path, Cause: err.Error()}
		if at, ok := errors.AsType[*textfile.Error](err); ok {
			p.line, p.Cause = at.Line, "the line "+at.Cause+": save the file in UTF-8"
		}
		return "", []Problem{p}
	}
	return string(textfile.Newlines(text)), nil
}

// Load reads the settings that no flag or variable has set from the file that -config names, if any.
func (s *Settings) Load(h Homes, home string) error {
	if s.Config == "" {
		return nil
	}
	file, err := h.File(s.Config)
	if err != nil {
		return err
	}
	return ProblemsError(s.Fill(file, home))
}

// Fill reads the settings that no flag or variable has set from f. It returns all problems; if there are any, s may be
// partly filled. home replaces ~ in paths.
func (s *Settings) Fill(f File, home string) []Problem {
	s.File = f
	text, problems := f.read()
	if problems != nil {
		return problems
	}
	return s.parse(f.Path, text, home)
}

// parse is Fill for text that has been read already.
func (s *Settings) parse(path, text, home string) []Problem {
	keys := schema{flags: New().Flags, home: home, example: `dir = "~/shared"`} // also validates what a flag overrides
	return keys.parse(path, text, func(k *configKey, line int) error {
		if _, given := s.from[k.name]; given {
			return nil
		}
		s.from[k.name] = origin{from: fromFile, file: path, line: line}
		return k.into(s.Flags)
	})
}

// A schema describes a kind of settings file: a folder's, or the machine's.
type schema struct {
	flags          *flag.FlagSet // one for each key; parse sets them
	home           string        // replaces ~ in paths
	example        string        // a valid line with a string
	emptyIsDefault bool
}

// parse passes each valid key to take, and returns the problems, up to maxProblems.
func (s schema) parse(path, text string, take func(k *configKey, line int) error) []Problem {
	all, wrong := definitions(text)
	if wrong != nil {
		wrong.file = path
		wrong.Cause += "; fix the line: valid lines look like port = 7373 or " + s.example
		return []Problem{*wrong}
	}
	var problems []Problem
	for _, d := range all {
		if len(problems) == maxProblems {
			break
		}
		k := &configKey{schema: s, name: d.key}
		err := k.take(d.value)
		if err == nil {
			err = take(k, d.line)
		}
		if err != nil {
			problems = append(problems, Problem{path, d.line, k.name, err.Error()})
		}
	}
	return problems
}

// configKey receives the value of one key.
type configKey struct {
	schema
	name  string
	texts []string // arguments for the flag's Set method
}

func (k *configKey) take(v any) error {
	f := k.flags.Lookup(k.name)
	if f == nil {
		return fmt.Errorf("unknown key: want one of %s", strings.Join(keysOf(k.flags), ", "))
	}
	if why := flagOnly[k.name]; why != "" {
		return errors.New(why)
	}
	if v == "" && k.emptyIsDefault {
		return nil
	}
	texts, err := flagTexts(f, v)
	if err != nil {
		return err
	}
	if argument, _ := flag.UnquoteUsage(f); argument == "folder" {
		if texts, err = expandHome(texts, k.home); err != nil {
			return err
		}
	}
	if k.name == "peer" && slices.ContainsFunc(texts, hasRelativePeer) {
		return errors.New("want an absolute path, or one that starts with ~/")
	}
	k.texts = texts
	return k.into(k.flags)
}

// into sets the key's flag in set.
func (k *configKey) into(set *flag.FlagSet) error {
	f := set.Lookup(k.name)
	for _, text := range k.texts {
		if err := f.Value.Set(text); err != nil {
			return fmt.Errorf("invalid value %q: %w", text, err)
		}
	}
	return nil
}

// Keys lists the keys of a configuration file.
func Keys() []string { return keysOf(New().Flags) }

// InFile reports whether a setting comes from the file that -config names.
func (s *Settings) InFile(key string) bool {
	return s.from[key].from == fromFile && !s.from[key].inherited
}

// keysOf lists the keys that a file may set.
func keysOf(set *flag.FlagSet) []string {
	var keys []string
	set.VisitAll(func(f *flag.Flag) {
		if flagOnly[f.Name] == "" {
			keys = append(keys, f.Name)
		}
	})
	return keys
}

// expandHome replaces a leading ~ with home. It refuses relative paths, which have no meaning in a file.
func expandHome(paths []string, home string) ([]string, error) {
	var out []string
	for _, p := range paths {
		if rest, ok := locate.CutHome(p); ok {
			if home == "" {
				return nil, errors.New("HOME is not set: use an absolute path")
			}
			p = filepath.Join(home, rest)
		}
		if !filepath.IsAbs(p) {
			return nil, fmt.Errorf("invalid value %q: want an absolute path, or one that starts with ~/", p)
		}
		out = append(out, p)
	}
	return out, nil
}

// checkWriters returns an error if another user can write a file.
func checkWriters(path string, st fs.FileInfo) error {
	err := private.Ensure(path, st.Mode(), private.NoWrite)
	switch {
	case errors.Is(err, private.ErrMode):
		return fmt.Errorf("mode %04o lets other users write it: review it, then run chmod go-w %s", st.Mode().Perm(), display.ShellPath(path))
	case err == nil && !private.OwnerTrusted(path, st):
		return errors.New("another user owns it and can write it: review it, then change its owner with chown")
	}
	return err
}

// Folder returns the folder that the file names, or "" if it names none. It does so even if the file has problems:
// the folder must not be opened as if it had no configuration.
func (f File) Folder(home string) string {
	s := New()
	if s.Fill(f, home) == nil || s.Dir != "" {
		return s.Dir
	}
	if st, err := os.Stat(f.Path); err != nil || !st.Mode().IsRegular() || st.Size() > maxConfigSize {
		return ""
	}
	saved, _ := os.ReadFile(f.Path) // an unreadable file names none
	text, _ := textfile.Decode(saved)
	for line := range strings.Lines(string(textfile.Newlines(text))) {
		if s = New(); strings.Contains(line, "dir") && s.parse(f.Path, line, home) == nil && s.Dir != "" {
			return s.Dir
		}
	}
	return ""
}
