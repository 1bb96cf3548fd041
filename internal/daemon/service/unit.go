package service

import (
	"cmp"
	"embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"resonate/pkg/fs/durable"
)

// A Template is a systemd template unit, with one instance for each folder. Its text is the packaged unit with the
// program's path substituted.
type Template string

const (
	Folder Template = "resonate"       // for a daemon that syncs a folder
	Mount  Template = "resonate-mount" // for one that mounts it, too
	Host   Template = "host"           // for the host; it is a plain unit, without instances
)

//go:embed units/*.service
var units embed.FS

// packagedProgram is the program's path in the packaged units.
const packagedProgram = "/usr/bin/resonate"

// File is the name of the template's file.
func (t Template) File() string { return t.Unit("") }

// Unit is the name of the unit for the folder called name.
func (t Template) Unit(name string) string {
	if t == Host {
		return "resonate.service"
	}
	return string(t) + "@" + name + ".service"
}

// Text returns the template for the program at the given path. It refuses a path that a unit cannot contain.
func (t Template) Text(program string) (string, error) {
	text, err := units.ReadFile("units/" + t.File())
	if err != nil {
		return "", fmt.Errorf("read unit: %w", err)
	}
	if !filepath.IsAbs(program) || strings.ContainsFunc(program, func(r rune) bool { return r < ' ' || strings.ContainsRune("\"'\\$;\x7f", r) }) {
		return "", fmt.Errorf("write a unit for %q: the path has characters that are special to systemd: move the program elsewhere", program)
	}
	word := strings.ReplaceAll(program, "%", "%%")
	if strings.Contains(word, " ") {
		word = `"` + word + `"`
	}
	return strings.Replace(string(text), "ExecStart="+packagedProgram, "ExecStart="+word, 1), nil
}

// ours reports whether resonate wrote a unit, perhaps in another version or for another path.
func (t Template) ours(text []byte) bool {
	return strings.HasPrefix(string(text), "# "+t.File()+": ")
}

// maxName is the maximum length of a name in bytes. It keeps a unit's name within systemd's limit of 255.
const maxName = 64

// CheckName validates a folder's name, which must be usable in a unit's name without escapes.
func CheckName(name string) error {
	switch {
	case name == "":
		return errors.New("it is empty")
	case len(name) > maxName:
		return fmt.Errorf("it is longer than %d characters", maxName)
	case strings.ContainsRune("-.", rune(name[0])):
		return fmt.Errorf("it begins with %q", name[0])
	case strings.ContainsFunc(name, func(r rune) bool { return !fits(r) }):
		return errors.New("want only ASCII letters, digits and _ . -, because systemd escapes other characters")
	}
	return nil
}

func fits(r rune) bool {
	return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("_.-", r)
}

// plainLetters spells out the Latin letters that are more than a plain letter with an accent.
var plainLetters = strings.NewReplacer(
	"ß", "ss", "æ", "ae", "Æ", "Ae", "œ", "oe", "Œ", "Oe", "ø", "o", "Ø", "O", "ł", "l", "Ł", "L", "đ", "d", "Đ", "D", "ı", "i",
)

// FitName derives a valid name from a folder's path. Letters lose their accents.
func FitName(folder string) string {
	var b strings.Builder
	for _, r := range plainLetters.Replace(norm.NFD.String(filepath.Base(folder))) {
		switch {
		case unicode.Is(unicode.Mn, r):
		case fits(r):
			b.WriteRune(r)
		case !strings.HasSuffix(b.String(), "-"):
			b.WriteByte('-')
		}
	}
	name := strings.TrimLeft(b.String(), "-.")
	name = strings.TrimRight(name[:min(len(name), maxName)], "-.")
	return cmp.Or(name, "folder")
}

// write installs a template in dir atomically, unless it is up to date. It does not replace a file that resonate did
// not write.
func (t Template) write(dir, text string) (path string, changed bool, err error) {
	path = filepath.Join(dir, t.File())
	old, err := os.ReadFile(path)
	switch {
	case err == nil && string(old) == text:
		return path, false, nil
	case err == nil && !t.ours(old):
		return path, false, fmt.Errorf("write unit %s: the file exists, and was not created by resonate: move it away first", path)
	case err != nil && !errors.Is(err, os.ErrNotExist):
		return path, false, fmt.Errorf("read unit: %w", err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return path, false, fmt.Errorf("create the unit directory: %w", err)
	}
	if err = durable.ReplaceFile(path, []byte(text)); err == nil {
		err = os.Chmod(path, 0o644) // a unit holds no secret
	}
	if err != nil {
		return path, false, fmt.Errorf("write unit: %w", err)
	}
	return path, true, nil
}
