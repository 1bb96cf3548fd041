package admin

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/node"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
)

// rejoinAdvice is the remedy for a directory that is no longer part of its shared folder.
const rejoinAdvice = "join it again, which deletes nothing; for a code, run on another machine: resonate invite"

// RemoveAdvice returns the command that stops syncing a folder for good.
func RemoveAdvice(top string) string { return "resonate remove " + display.ShellPath(top) }

// isAbsent reports whether a folder was synced at top, and is not there now.
func (m *Manager) isAbsent(top string) bool {
	_, err := os.Lstat(filepath.Join(top, folder.MarkerPath))
	return errors.Is(err, os.ErrNotExist) && locate.WasSynced(top, m.homes.State)
}

// absenceAdvice returns what to do about a folder that is no longer at the absolute path top, and "" for any other.
func (m *Manager) absenceAdvice(top string) string {
	if !m.isAbsent(top) {
		return ""
	}
	if moved := folder.MovedTo(top, m.homes.State); moved != "" {
		return "it was moved; continue there with: resonate start " + display.ShellPath(moved)
	}
	const find = "mount its disk, or start it at its new path. If it is lost, "
	if m.hasPeers(top) {
		return find + rejoinAdvice
	}
	return find + "run: " + RemoveAdvice(top)
}

// CheckPresent fails for a folder that is no longer at the absolute path top.
func (m *Manager) CheckPresent(top string) error {
	if advice := m.absenceAdvice(top); advice != "" {
		return failure.New(display.Name(top), errors.New("the folder is missing"), advice)
	}
	return nil
}

// contacts returns those of the last node of the folder top. They are empty if it has none that can be read.
func (m *Manager) contacts(top string) *node.Contacts {
	if state := folder.LastState(top, m.homes.State); state != "" && !m.lacksNode(top) {
		if c, err := node.ReadContacts(state, m.homes.Config); err == nil {
			return c
		}
	}
	return new(node.Contacts)
}

// lacksNode reports whether the marker in top is a copy, or its node's state is lost.
func (m *Manager) lacksNode(top string) bool {
	_, err := folder.StateOf(top, m.homes.State)
	return err == nil && !folder.HasNode(top, m.homes.State)
}

// hasPeers reports whether the folder top is a member beside others, as far as this machine knows.
func (m *Manager) hasPeers(top string) bool {
	c := m.contacts(top)
	return !c.Forgotten && (len(c.List(nil)) > 0 || c.HasStore()) && !m.isReplaced(top)
}

// isReplaced reports whether another of the user's folders knows that the node of top is forgotten, as after a join
// with a new directory.
func (m *Manager) isReplaced(top string) bool {
	id := filepath.Base(folder.LastState(top, m.homes.State))
	for _, state := range folder.States(m.homes.State) {
		if c, err := node.ReadContacts(state, m.homes.Config); err == nil && c.HasForgotten(id) {
			return true
		}
	}
	return false
}

// isRemoved reports whether the user has ended the folder top, and has kept its state.
func (m *Manager) isRemoved(top string) bool {
	return folder.IsRemoved(folder.LastState(top, m.homes.State))
}

// isStarted reports whether the folder top runs, or was started and is merely stopped.
func (m *Manager) isStarted(ctx context.Context, top string) bool {
	home := m.env("HOME")
	if m.homes.HasService(top, home) || locate.HasDaemon(ctx, top) {
		return true
	}
	// Without systemd, only its configuration lists a folder with a mount.
	_, configured := m.homes.FileFor(top, home)
	draft, err := m.homes.Draft(top, home)
	if !configured || err != nil || draft.Settings().Mount.Path == "" {
		return false
	}
	systemd, _ := m.systemd(ctx)
	return systemd == nil
}

// HoldUnlessStarted calls start for a folder that the user has not named. Unless it was started before, it opens like a
// removed one, so that its missing files are held: an earlier release may have uninstalled it, which left no mark.
func (m *Manager) HoldUnlessStarted(ctx context.Context, top string, start func() error) error {
	if !folder.HasNode(top, m.homes.State) || m.isRemoved(top) || m.isStarted(ctx, top) {
		return start()
	}
	state := folder.LastState(top, m.homes.State)
	if err := folder.SetRemoved(state, true); err != nil {
		return fmt.Errorf("start %s: %w", display.Name(top), err)
	}
	if err := start(); err != nil {
		return errors.Join(err, folder.SetRemoved(state, false))
	}
	return nil // its daemon removes the mark
}

// isEnded reports whether top has the marker of a node that cannot or must not go on.
func (m *Manager) isEnded(top string) bool {
	return m.lacksNode(top) || m.isRemoved(top) || m.contacts(top).Forgotten
}

// forgottenThere matches the refusal from which a node may first learn that it was removed. Peers send it as text.
var forgottenThere = regexp.MustCompile(`((session|reports): node .*|reports that this node) was forgotten`)

// WhyIdle returns why the running folder top syncs with nobody, and the remedy; or "".
func (m *Manager) WhyIdle(ctx context.Context, top string) string {
	st := locate.Daemon(ctx, top)
	if st == nil {
		return ""
	}
	refused := slices.ContainsFunc(st.Peers, func(p control.Peer) bool { return forgottenThere.MatchString(p.Error) })
	alone := st.Folder.Shared && len(st.Peers) == 0 && !m.hasPeers(top)
	switch {
	case refused, alone, m.contacts(top).Forgotten:
		return display.Name(top) + " is no longer shared with any machine. To sync it, " + rejoinAdvice
	case st.Paused != nil:
		return display.Name(top) + " is paused; to continue: resonate resume " + display.ShellPath(top)
	}
	return ""
}
