package config

import (
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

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
