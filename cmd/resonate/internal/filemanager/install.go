package filemanager

import (
	"bytes"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"time"

	"resonate/pkg/fs/durable"
)

// This file has the extension for Nautilus, Nemo and Caja with its emblems, and installs them for one user.
//
// A package installs the same files below /usr/share: resonate.py in each of [extensionDirs], and the files of the
// directory emblems in [emblemDir].

var (
	//go:embed resonate.py
	extension []byte
	//go:embed emblems
	emblems embed.FS
)

// extensionDirs are where the file managers look for extensions, relative to a data directory such as /usr/share.
var extensionDirs = []string{"nautilus-python/extensions", "nemo-python/extensions", "caja-python/extensions"}

// emblemDir is where they look for icons, likewise.
const emblemDir = iconTheme + "/scalable/emblems"

const iconTheme = "icons/hicolor"

// programLine is the line of the extension that names the program. As it is, the program is searched in the PATH.
const programLine = `PROGRAM = b"resonate"`

// files returns the contents of all files, by their paths in a data directory.
func files(program string) map[string][]byte {
	var quoted []byte
	for _, c := range []byte(program) {
		if c < ' ' || c > '~' || c == '"' || c == '\\' {
			quoted = fmt.Appendf(quoted, `\x%02x`, c)
		} else {
			quoted = append(quoted, c)
		}
	}
	all := make(map[string][]byte)
	for _, dir := range extensionDirs {
		all[dir+"/resonate.py"] = bytes.Replace(extension, []byte(programLine), fmt.Appendf(nil, `PROGRAM = b"%s"`, quoted), 1)
	}
	icons, _ := fs.Glob(emblems, "emblems/*") // embedded files cannot fail
	for _, icon := range icons {
		all[emblemDir+"/"+path.Base(icon)], _ = emblems.ReadFile(icon)
	}
	return all
}

// Install writes the extension and its emblems into the user's data directory, which is $XDG_DATA_HOME or
// ~/.local/share. program is the absolute path of resonate. A file manager loads the extension when it next starts.
func Install(dataHome, program string) error {
	for name, content := range files(program) {
		file := filepath.Join(dataHome, name)
		err := os.MkdirAll(filepath.Dir(file), 0o755)
		if err == nil {
			err = durable.ReplaceFile(file, content)
		}
		if err != nil {
			return fmt.Errorf("install the file manager's extension: %w", err)
		}
	}
	now := time.Now()
	return os.Chtimes(filepath.Join(dataHome, iconTheme), now, now) // GTK ignores a cache of icons that is older
}

// Uninstall removes what Install has written, and what Python has compiled from it. It is no error if that is gone.
func Uninstall(dataHome string) error {
	var remove []string
	for name := range files("") {
		remove = append(remove, name)
	}
	for _, dir := range extensionDirs {
		compiled, _ := fs.Glob(os.DirFS(dataHome), dir+"/__pycache__/resonate.*.pyc") // fails only for a bad pattern
		remove = append(remove, compiled...)
	}
	for _, name := range remove {
		if err := os.Remove(filepath.Join(dataHome, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("remove the file manager's extension: %w", err)
		}
	}
	return nil
}
