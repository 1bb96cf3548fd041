package config

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/cmd/resonate/internal/locate"
	"resonate/service"
)

// FileOf returns the configuration of the folder top whose name suits a service. If there is none, it returns the file
// that is named after the folder.
func (h Homes) FileOf(top, home string) (_ File, found bool, _ error) {
	files, err := h.Files()
	if err != nil {
		return File{}, false, err
	}
	for _, f := range files {
		if dir := f.Folder(home); dir != "" && locate.RealPath(dir) == locate.RealPath(top) && service.CheckName(f.Name) == nil {
			return f, true, nil
		}
	}
	name := service.FitName(top)
	return File{Name: name, Path: h.Path(name)}, false, nil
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
	if strings.Contains(program, "/go-build") && filepath.Base(filepath.Dir(program)) == "exe" {
		return "", failure.New("install a service", errors.New("go run deletes this program when it exits"), "install it first: go install ./cmd/resonate")
	}
	return program, nil
}
