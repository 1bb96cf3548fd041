package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"resonate/internal/daemon/config"
	"resonate/internal/daemon/runner"
	"resonate/internal/folder/topdir"
	"resonate/internal/network/members"
	"resonate/internal/network/offers"
	"resonate/internal/node"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/terminal"
	"resonate/internal/ui/web"
)

// Join implements web.Manager.
func (m *Manager) Join(ctx context.Context, f web.NewFolder, address, code string) (web.Joined, error) {
	addresses, err := config.JoinAddresses(address)
	if err != nil {
		return web.Joined{}, err
	}
	parsed, err := members.ParseCode(strings.TrimSpace(code))
	if err != nil {
		return web.Joined{}, failure.New("", err, "check the code, or create a new invitation on the other machine")
	}
	return m.joinForPage(ctx, f, func(ctx context.Context, n *node.Node, decide decider) (peer string, err error) {
		for _, address := range addresses {
			if peer, err = n.Join(ctx, address, parsed, decide); !isUnreached(err) || ctx.Err() != nil {
				break
			}
		}
		return peer, err
	})
}

// A decider is asked whether a folder that is not empty may be merged.
type decider = func(node.Preview) (bool, error)

// A joiner has a running node join a cluster, and returns the name of the peer that admitted it.
type joiner func(context.Context, *node.Node, decider) (string, error)

// joinForPage joins, unless the folder is not empty and the user has yet to see the preview.
func (m *Manager) joinForPage(ctx context.Context, f web.NewFolder, join joiner) (joined web.Joined, err error) {
	if joined.Path, err = m.absolute(f.Path); err != nil {
		return joined, err
	}
	f.Path = joined.Path
	ctx = offers.WithSizeReport(ctx, func(dir string, here, there offers.Size) { joined.Missing = MissingRoom(dir, here, there) })
	peer, note, err := m.join(ctx, f, join, func(p node.Preview) (bool, error) {
		if !f.Merge {
			joined.Peer, joined.Preview = p.Inviter, previewOf(p)
		}
		return f.Merge, nil
	})
	if errors.Is(err, node.ErrDeclined) {
		return joined, nil
	}
	joined.Peer, joined.Note, joined.ReadOnly = peer, note, m.contacts(f.Path).Guest
	return joined, err
}

func previewOf(p node.Preview) *web.Preview {
	paths := func(p node.Paths) web.Paths {
		return web.Paths{Count: p.Count, Examples: append([]string{}, p.Examples...)}
	}
	return &web.Preview{
		Files: p.Files, Bytes: p.Bytes, Same: p.Compared.Same, Yields: p.Yields, ReadOnly: p.ReadOnly,
		OnlyHere: paths(p.Compared.OnlyHere), OnlyThere: paths(p.Compared.OnlyThere), Differing: paths(p.Compared.Differing),
	}
}

// configure writes settings to the configuration of the folder top. Files on demand get a mount if they have none.
func (m *Manager) configure(top string, settings web.Settings, steps *rollback) error {
	if len(settings) == 0 {
		return nil
	}
	draft, err := m.homes.Draft(top, m.env("HOME"))
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		if err == nil {
			err = draft.Set(key, settings[key])
		}
	}
	if err == nil && draft.Settings().Mount.Lazy && draft.Settings().Mount.Path == "" {
		err = draft.Set("mount", config.MountAuto)
	}
	if err == nil {
		err = draft.Check()
	}
	if err != nil {
		return err
	}
	return save(draft, steps)
}

// join runs the node of a folder in this process until it has joined, and then starts its daemon. Its path is absolute.
// note is what the user has to know about a new directory, or "".
func (m *Manager) join(ctx context.Context, dir web.NewFolder, join joiner, decide decider) (peer, note string, err error) {
	top := dir.Path
	err = m.act(top, func(steps *rollback) error {
		err := m.JoinWith(ctx, top, func(_ bool, made *topdir.New) (admitted bool, err error) {
			var prepared rollback
			if err = m.prepare(ctx, dir, &prepared); err == nil {
				peer, admitted, err = m.runJoiner(ctx, top, made, join, decide)
				note = made.Note()
			}
			if !admitted {
				err = errors.Join(err, prepared.undo())
			}
			return admitted, err
		})
		if err != nil {
			return err
		}
		if err := m.start(ctx, top, steps); err != nil {
			return fmt.Errorf("joined %s, but the folder is stopped: %w", display.Text(peer), err)
		}
		return nil
	})
	return peer, note, err
}

// prepare gives a folder the patterns, settings and selection that must be in force before its node meets a peer.
func (m *Manager) prepare(ctx context.Context, dir web.NewFolder, steps *rollback) error {
	if err := m.create(dir.Path, dir.Exclude, steps); err != nil {
		return err
	}
	if err := m.configure(dir.Path, dir.Settings, steps); err != nil || !dir.NoDirectories {
		return err
	}
	return m.selectNothing(ctx, dir.Path)
}

// runJoiner runs the node of the folder top until it has joined. admitted is as for an Attempt.
func (m *Manager) runJoiner(ctx context.Context, top string, made *topdir.New, join joiner, decide decider) (peer string, admitted bool, err error) {
	f, err := runner.Open(top, nil, runner.Pairing, m.env)
	if err != nil {
		return "", false, err
	}
	f.Portless, f.Settings.Mount.Path = true, "" // both are for its daemon
	f.Made, f.Joining = made, true
	joined := false
	quiet := terminal.Console{Out: io.Discard, Err: io.Discard, Env: func(string) string { return "" }}
	err = f.Run(ctx, quiet, func(ctx context.Context, n *node.Node) (err error) {
		peer, err = join(ctx, n, decide)
		joined, admitted = err == nil, n.MayHaveJoined()
		return cmp.Or(err, runner.ErrDone)
	})
	if failed, ok := errors.AsType[*node.JoinError](err); ok {
		err = failure.New("", failed, failed.Remedy)
	}
	if err == nil && !joined {
		err = errors.New("the join was interrupted")
	}
	return peer, admitted, err
}
