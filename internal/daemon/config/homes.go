package config

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"resonate/internal/daemon/service"
	"resonate/internal/folder"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/pkg/fs/private"
	"resonate/pkg/sys/userdirs"
)

// Dir returns the directory of the user's configuration files.
func (h Homes) Dir() string { return filepath.Join(h.Config, "resonate") }

// File returns the file that a value of -config refers to: a name, or a path that has a slash or ends in .toml.
func (h Homes) File(name string) (File, error) {
	if strings.Contains(filepath.ToSlash(name), "/") || strings.HasSuffix(name, configExt) {
		abs, err := filepath.Abs(name)
		if err != nil {
			return File{}, fmt.Errorf("find configuration %s: %w", display.Name(name), err)
		}
		f := File{Path: abs}
		if filepath.Dir(abs) == h.Dir() {
			f.Name = strings.TrimSuffix(filepath.Base(abs), configExt)
		}
		return f, nil
	}
	return File{Name: name, Path: h.Path(name)}, nil
}

// Path returns the path of the configuration with that name.
func (h Homes) Path(name string) string { return filepath.Join(h.Dir(), name+configExt) }

// LogPath returns the log of a detached daemon with that configuration.
func (h Homes) LogPath(f File) string {
	return filepath.Join(h.State, "resonate", "logs", f.Name+".log")
}

// Files returns all configuration files of the user, sorted by name.
func (h Homes) Files() ([]File, error) {
	entries, err := os.ReadDir(h.Dir())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list configurations: %w", err)
	}
	var files []File
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), configExt); ok && !e.IsDir() {
			files = append(files, File{Name: name, Path: filepath.Join(h.Dir(), e.Name())})
		}
	}
	return files, nil
}

// Homes are the user's base directories, as in the XDG Base Directory Specification 0.8.
type Homes struct {
	State, Config string
	Runtime       string // "" if the system offers none
}

// FindHomes reads the base directories from the environment.
func FindHomes(env func(string) string) (Homes, error) {
	d := userdirs.Find(env)
	if d.State == "" || d.Config == "" {
		return Homes{}, failure.New("find the state directory", errors.New(userdirs.Variable+" is not set"),
			"set "+userdirs.Variable+", or both XDG_STATE_HOME and XDG_CONFIG_HOME")
	}
	return Homes{State: d.State, Config: d.Config, Runtime: d.Runtime}, nil
}

// CheckUser fails if root is about to change another user's state, unless root keeps nodes of its own there.
func (h Homes) CheckUser() error {
	dir := filepath.Join(h.State, "resonate")
	if private.OtherOwner(dir) == "" {
		return nil
	}
	for _, state := range folder.States(h.State) {
		if private.OtherOwner(state) == "" {
			return nil
		}
	}
	return private.CheckRoot(dir)
}

// Select returns the files with the given names or paths, or all files if names is empty.
func (h Homes) Select(names []string) ([]File, error) {
	if len(names) == 0 {
		return h.Files()
	}
	var files []File
	for _, name := range names {
		f, err := h.File(name)
		if err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	return files, nil
}

// FileFor returns the configuration file of the folder top, if it has one.
func (h Homes) FileFor(top, home string) (File, bool) {
	if found := h.filesFor(top, home); len(found) > 0 {
		return found[0], true
	}
	return File{}, false
}

// filesFor returns the configuration files that name the folder top, or else its path before it was moved. The first
// has a name that suits a service, if any has.
func (h Homes) filesFor(top, home string) []File {
	files, _ := h.Files() // a daemon runs without them, too
	naming := func(dir string) []File {
		return slices.DeleteFunc(slices.Clone(files), func(f File) bool {
			named := f.Folder(home)
			return named == "" || locate.RealPath(named) != locate.RealPath(dir)
		})
	}
	found := naming(top)
	if len(found) == 0 && len(files) > 0 {
		if before := folder.MovedFrom(top, h.State); before != "" && !locate.HasMarker(before) {
			found = naming(before)
		}
	}
	if i := slices.IndexFunc(found, func(f File) bool { return service.CheckName(f.Name) == nil }); i > 0 {
		found[0], found[i] = found[i], found[0]
	}
	return found
}

// FileOf is FileFor, but if there is no configuration it returns the file that is named after the folder.
func (h Homes) FileOf(top, home string) (_ File, found bool) {
	if f, ok := h.FileFor(top, home); ok {
		return f, true
	}
	name := service.FitName(top)
	if base, ok := strings.CutSuffix(name, configExt); ok { // -config would take it for a path
		name = base + "-toml"
	}
	return File{Name: name, Path: h.Path(name)}, false
}

// CheckServiceName returns an error unless a unit can be named after the file.
func (f File) CheckServiceName() error {
	if err := service.CheckName(f.Name); err != nil {
		return failure.New("name a service after "+display.Name(f.Path), err, "rename that file")
	}
	return nil
}

// Systemd returns the user's systemd, if its services would find what this shell finds.
func (h Homes) Systemd(ctx context.Context) (*service.Systemd, error) {
	s, err := service.Find(ctx, h.Config)
	if err != nil {
		return nil, err
	}
	env, err := s.Environment(ctx)
	if err != nil {
		return nil, err
	}
	theirs, err := FindHomes(func(name string) string { return env[name] })
	if err != nil {
		return nil, fmt.Errorf("in the environment of services: %w", err)
	}
	for _, row := range []struct{ name, mine, theirs string }{
		{"XDG_CONFIG_HOME", h.Config, theirs.Config}, {"XDG_STATE_HOME", h.State, theirs.State},
	} {
		if row.mine != row.theirs {
			return nil, failure.New("", fmt.Errorf("%s resolves to %s here, but to %s for services", row.name, display.Name(row.mine), display.Name(row.theirs)),
				"unset it, or set it for services, too: in ~/.config/environment.d/resonate.conf, and log in again")
		}
	}
	return s, nil
}

// Installable returns the path of this program, unless it will not be there for long.
func Installable() (string, error) {
	program, err := os.Executable()
	if err != nil {
		return "", fmt.Errorf("find the program: %w", err)
	}
	if strings.Contains(filepath.ToSlash(program), "/go-build") && filepath.Base(filepath.Dir(program)) == "exe" {
		return "", failure.New("install a service", errors.New("go run deletes this program when it exits"), "install it first: go install ./cmd/resonate")
	}
	return program, nil
}
