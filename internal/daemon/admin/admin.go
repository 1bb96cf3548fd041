// Package admin adds, joins, starts, stops, configures and removes the user's folders, and their offers. It runs
// folders in the host, which is a service if the system has them, and otherwise a detached process. A started folder
// has its settings in a configuration file. An action that fails is undone. That is the work of a [Manager].
// [Machines] lists, renames and removes the machines that the folders are shared with.
//
// Each of these rules has one place:
//
//   - Whether a folder runs in the host, and when a unit moves there: start in daemon.go, whyApart in start.go.
//   - What starts the host at login: starter.go.
//   - Which missing parents of a new folder are created: MakeFolder.
//   - The page's routes for machines and for choosing a directory: page.go.
package admin

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/folder"
	"resonate/internal/network/offers"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/patterns"
	"resonate/internal/ui/web"
)

// A Manager manages the folders of one user.
type Manager struct {
	homes    config.Homes
	env      func(string) string
	offers   offers.Store
	machines *Machines
	busy     sync.Map // the real paths of the folders with an action in progress
}

var _ web.Manager = (*Manager)(nil)

// New returns the Manager for the user with these base directories and this environment.
func New(h config.Homes, env func(string) string) *Manager {
	return &Manager{homes: h, env: env, offers: offerStore(h), machines: NewMachines(h, env)}
}

// A rollback collects the functions that undo the steps of an action.
type rollback []func() error

func (r *rollback) add(undo func() error) { *r = append(*r, undo) }

func (r *rollback) undo() (err error) {
	for _, undo := range slices.Backward(*r) {
		err = errors.Join(err, undo())
	}
	return err
}

// act runs an action on the folder top, unless another is in progress. If it fails, its steps are undone.
func (m *Manager) act(top string, action func(*rollback) error) error {
	key := locate.RealPath(top)
	if _, busy := m.busy.LoadOrStore(key, true); busy {
		return failure.New(display.Name(top), errors.New("another action on this folder is in progress"), "try again when it has finished")
	}
	defer m.busy.Delete(key)
	var steps rollback
	if err := action(&steps); err != nil {
		return errors.Join(err, steps.undo())
	}
	return nil
}

// actOnKnown is act for the synced folder that path names.
func (m *Manager) actOnKnown(path string, action func(top string, steps *rollback) error) error {
	top, err := m.known(path)
	if err != nil {
		return err
	}
	return m.act(top, func(steps *rollback) error { return action(top, steps) })
}

// absolute resolves a path that the user has typed. A page has no working directory, so the home directory is used.
func (m *Manager) absolute(path string) (string, error) {
	home := m.env("HOME")
	switch path = tidyPath(path); {
	case strings.TrimSpace(path) == "":
		return "", failure.New("", errors.New("no folder is named"), "enter a path, such as ~/shared")
	case filepath.IsAbs(path):
		return locate.Abs(path)
	case home == "":
		return "", failure.New(display.Name(path), errors.New("HOME is not set"), "enter an absolute path")
	}
	rest, _ := locate.CutHome(path)
	return locate.Abs(filepath.Join(home, rest))
}

// known returns the synced folder that path names. Its directory may be missing.
func (m *Manager) known(path string) (string, error) {
	abs, err := m.absolute(path)
	if err != nil {
		return "", err
	}
	for _, top := range folder.Folders(m.homes.State) {
		if locate.RealPath(top) == locate.RealPath(abs) {
			return top, nil
		}
	}
	if _, configured := m.homes.FileFor(abs, m.env("HOME")); configured || locate.HasMarker(abs) {
		return abs, nil
	}
	return "", failure.New("", fmt.Errorf("%s is not a synced folder", display.Name(abs)), "list yours with: resonate status -all")
}

// Add implements web.Manager.
func (m *Manager) Add(ctx context.Context, f web.NewFolder) (string, error) {
	top, err := m.absolute(f.Path)
	if err != nil {
		return "", err
	}
	if folder.HasNode(top, m.homes.State) && !m.isRemoved(top) {
		return "", failure.New(display.Name(top), errors.New("this folder is already synced"), "if it is stopped, start it")
	}
	return top, m.act(top, func(steps *rollback) error {
		if err := m.create(top, f.Exclude, steps); err != nil {
			return err
		}
		if err := m.configure(top, f.Settings, steps); err != nil {
			return err
		}
		return m.start(ctx, top, steps)
	})
}

// create makes the directory top if it is missing, and gives it a node with these ignore patterns.
func (m *Manager) create(top string, exclude []string, steps *rollback) error {
	exclude, err := patternsOf(top, exclude)
	if err != nil {
		return err
	}
	steps.add(locate.Remember(top, m.homes.State))
	if _, err := MakeFolder(top, m.homes.State); err != nil {
		return err
	}
	return m.makeNode(top, exclude, steps)
}

// makeNode gives the directory top a node with these ignore patterns, unless it has one.
func (m *Manager) makeNode(top string, exclude []string, steps *rollback) error {
	steps.add(locate.Remember(top, m.homes.State))
	if err := locate.CheckDirectory(top); err != nil {
		return failure.New("", err, "choose a directory that you may read and write")
	}
	h := m.homes
	err := patterns.Stopped{Dir: top, StateHome: h.State, ConfigHome: h.Config, RuntimeDir: h.Runtime}.BeforeStart(exclude)
	if nested, ok := errors.AsType[*folder.NestedError](err); ok {
		return failure.New("", &folder.NestedError{Cause: nested.Cause}, nested.Remedy)
	}
	return err
}

// patternsOf checks ignore patterns that the user has typed, and converts paths in the folder top to patterns.
func patternsOf(top string, typed []string) ([]string, error) {
	var all []string
	for _, p := range typed {
		if p = patterns.WithSlashes(strings.TrimSpace(p)); p == "" {
			continue
		}
		if rel, ok := locate.Below(top, p); ok && rel != "" {
			p = "/" + rel
		} else if strings.HasPrefix(p, "./") {
			p = p[1:]
		}
		if err := patterns.Check(p); err != nil {
			return nil, err
		}
		all = append(all, p)
	}
	return all, nil
}

// Remove implements web.Manager.
func (m *Manager) Remove(ctx context.Context, path string) (removed web.Removed, err error) {
	ctx = context.WithoutCancel(ctx) // a closed page must not leave the folder half removed
	err = m.actOnKnown(path, func(top string, _ *rollback) error {
		file, configured := m.homes.FileOf(top, m.env("HOME"))
		// A copy must not take the settings or the membership of its original with it, which may only be unplugged.
		isCopy := folder.MovedFrom(top, m.homes.State) != folder.RenamedFrom(top, m.homes.State)
		configured = configured && !isCopy
		uninstall, err := m.uninstaller(ctx, file, configured)
		if err != nil {
			return err
		}
		removed = web.Removed{Path: top}
		isMember, guests := m.hasPeers(top) && !isCopy, m.contacts(top).Guests()
		told := leave(ctx, top)
		if membersKnow := slices.ContainsFunc(told.Peers, isConnected); isMember && !membersKnow {
			removed.Forget = filepath.Base(folder.LastState(top, m.homes.State))
		}
		for _, g := range guests {
			knows := slices.ContainsFunc(told.Guests, func(p control.Peer) bool { return p.ID == g.ID && isConnected(p) })
			if !knows && !isMember && !isCopy { // else the other members go on serving it
				removed.Guests = append(removed.Guests, g.Name)
			}
		}
		if err = uninstall(); configured {
			err = errors.Join(err, m.release(ctx, file))
		}
		if err := errors.Join(err, Stop(ctx, top)); err != nil {
			return err
		}
		if configured {
			removeLogs(m.homes.LogPath(file))
			gone, err := m.homes.Unconfigure(file, top, m.env("HOME"))
			if err != nil {
				return err
			}
			if !gone {
				removed.Config = file.Path
			}
		}
		if removed.Config == "" && !locate.HasMarker(top) && !locate.WasSynced(top, m.homes.State) {
			return nil // it was only configured
		}
		was, err := m.homes.Forget(top, m.env("HOME"))
		removed.History = was.Kept
		return err
	})
	return removed, err
}

// leave has the folder's node leave its cluster if a peer or a guest is connected. Those that are connected in the
// returned status know of it.
func leave(ctx context.Context, top string) (told control.Status) {
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	client, err := locate.Dial(ctx, top)
	if err != nil {
		return told
	}
	defer client.Close()
	st, err := client.Status(ctx)
	if err != nil || !slices.ContainsFunc(slices.Concat(st.Peers, st.Guests), isConnected) || control.Leave(ctx, client) != nil {
		return told
	}
	return st
}

func isConnected(p control.Peer) bool { return p.State == "connected" }
