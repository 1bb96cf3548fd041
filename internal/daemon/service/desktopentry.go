package service

import (
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"unicode"
	"unicode/utf8"

	"resonate/pkg/fs/durable"
)

// menuEntry is what the packages install in /usr/share/applications. A desktop also files the notifications under it.
//
//go:embed resonate.desktop
var menuEntry string

func menuEntryPath(dataHome string) string {
	return filepath.Join(dataHome, "applications", "resonate.desktop")
}

// InstallMenuEntry adds the program at a path to the desktop's applications, in the user's data directory.
func InstallMenuEntry(dataHome, program string) error {
	return writeEntry(menuEntryPath(dataHome), menuEntry, program)
}

// RemoveMenuEntry removes what InstallMenuEntry has installed. It is no error if that is gone.
func RemoveMenuEntry(dataHome string) error { return removeEntry(menuEntryPath(dataHome)) }

// writeEntry writes a package's desktop entry to a path, for another program.
func writeEntry(path, entry, program string) error {
	if !utf8.ValidString(program) || strings.ContainsFunc(program, unicode.IsControl) || strings.ContainsAny(program, "=%") {
		return fmt.Errorf("a desktop cannot start %q: move the program to a path without control characters, = and %%", program)
	}
	// The Desktop Entry Specification 1.5 has escapes for an argument, and on top of those for any value.
	argument := strings.NewReplacer(`"`, `\"`, "`", "\\`", `$`, `\$`, `\`, `\\`).Replace(program)
	value := strings.NewReplacer(`\`, `\\`).Replace
	text := strings.NewReplacer("TryExec=resonate", "TryExec="+value(program), "\nExec=resonate", "\nExec=\""+value(argument)+`"`).Replace(entry)
	err := os.MkdirAll(filepath.Dir(path), 0o700)
	if err == nil {
		err = durable.ReplaceFile(path, []byte(text))
	}
	if err != nil {
		return fmt.Errorf("write a desktop entry: %w", err)
	}
	return nil
}

func removeEntry(path string) error {
	if err := durable.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove a desktop entry: %w", err)
	}
	return nil
}
