package admin

import (
	"context"
	"errors"
	"log/slog"

	"resonate/internal/daemon/host"
	"resonate/internal/folder"
	"resonate/internal/folder/topdir"
	"resonate/internal/network/members"
	"resonate/internal/node"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
)

// An Attempt opens the node of a directory, and has it join. wasRunning says that the directory was stopped for that.
// admitted reports whether the inviter may have admitted the node, whose key must then be kept. made is for
// runner.Folder.Made.
type Attempt func(wasRunning bool, made *topdir.New) (admitted bool, err error)

// JoinWith lets attempt join with the directory at the absolute path top, whatever that was before. It creates or stops
// it, and gives it a new node if it needs one. If the join fails, all that is undone. Otherwise the caller starts it.
func (m *Manager) JoinWith(ctx context.Context, top string, attempt Attempt) (err error) {
	if m.isAbsent(top) && locate.LacksDisk(top) {
		return failure.New("join with folder "+display.Name(top), errors.New("no disk is mounted there"),
			"mount it; or, to use that path without a disk, first run: "+RemoveAdvice(top))
	}
	wasRunning, err := m.suspend(ctx, top)
	if err != nil {
		return err
	}
	steps := rollback{locate.Remember(top, m.homes.State)}
	admitted := false
	made, err := MakeFolder(top, m.homes.State)
	if err == nil {
		admitted, err = m.tryNodes(top, &steps, func() (bool, error) { return attempt(wasRunning, made) })
	}
	if !admitted {
		err = errors.Join(err, steps.undo())
	}
	if wasRunning && (err != nil || !admitted) {
		err = errors.Join(err, m.unsuspend(context.WithoutCancel(ctx), top))
	}
	return err
}

// HasJoined reports whether the directory top needs no join with a code at these addresses. It changes nothing.
func (m *Manager) HasJoined(ctx context.Context, top string, addresses []string, code members.Code) bool {
	return locate.HasMarker(top) && !m.isEnded(top) && m.contacts(top).HasJoined(ctx, addresses, code)
}

// tryNodes makes the attempt with the directory's node if that may do, and else with a new one.
func (m *Manager) tryNodes(top string, steps *rollback, attempt func() (bool, error)) (admitted bool, err error) {
	if folder.IsPortable(top) || folder.StateElsewhere(top, m.homes.State) != "" { // its node is not ours to replace
		return attempt()
	}
	if !m.isAbsent(top) && !m.isEnded(top) {
		admitted, err = attempt()
		if errors.Is(err, node.ErrForgotten) && m.contacts(top).NoteExpired() {
			admitted, err = attempt()
		}
		otherFolder := errors.Is(err, node.ErrOtherFolder)
		if otherFolder && len(m.contacts(top).SharedWith()) > 0 && !m.isReplaced(top) {
			return false, failure.New("", err, "choose another directory; or, to give the other machine this folder, invite it from here; "+
				"or first take this one out of its folder: "+RemoveAdvice(top))
		}
		if admitted || !otherFolder && !errors.Is(err, node.ErrForgotten) {
			return admitted, err
		}
	}
	if err := m.renew(top, steps); err != nil {
		return false, err
	}
	return attempt()
}

// renew gives the directory top a new node with the settings of its last one.
func (m *Manager) renew(top string, steps *rollback) error {
	h, home := m.homes, m.env("HOME")
	if err := h.FollowMove(top, home); err != nil {
		return err
	}
	record, err := h.Record(top, home)
	if err != nil {
		return err
	}
	undo, err := folder.Renew(folder.Options{
		Dir: top, StateHome: h.State, ConfigHome: h.Config, RuntimeDir: h.Runtime, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return err
	}
	steps.add(undo)
	if err := record.CarryOver(folder.LastState(top, h.State)); folder.IgnoreMissing(err) != nil {
		return err
	}
	return nil
}

// suspend stops the folder top, and reports whether it was running, or the host was waiting for it.
func (m *Manager) suspend(ctx context.Context, top string) (wasRunning bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	st, _ := m.host().Status(ctx) // there may be no host
	if f := st.At(top); f.Name != "" && f.State != host.Stopped {
		wasRunning, err = true, m.host().Stop(ctx, f.Name)
	}
	if err == nil && locate.HasDaemon(ctx, top) {
		return true, Stop(ctx, top)
	}
	return wasRunning, err
}

// unsuspend undoes suspend.
func (m *Manager) unsuspend(ctx context.Context, top string) error {
	if locate.HasMarker(top) {
		return m.start(ctx, top, new(rollback))
	}
	file, _ := m.homes.FileFor(top, m.env("HOME"))
	_ = m.host().Start(ctx, file.Name) // it finds the folder missing, and waits for it again
	return nil
}
