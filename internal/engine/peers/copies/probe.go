package copies

import (
	"context"
	"errors"

	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/loop"
	"resonate/merkle"
	"resonate/syncproto"
)

// A peer of an earlier release answers no query. But it refuses to serve a file that it does not have, which disproves
// a copy. That it serves one proves none: it also serves from its store of unstorable files, and files that it has
// begun to ignore.

// maxProbes is how many files below a directory such a peer is asked for.
const maxProbes = 1024

// probe is judge for a peer of an earlier release.
func (t *Tracker) probe(ctx context.Context, in inquiry) Verdict {
	wants, err := loop.Call(ctx, t.loop, func() ([]syncproto.Want, error) { return t.probes(in), nil })
	var refused string
	if err == nil && len(wants) > 0 {
		err = t.patiently(ctx, in, func(ctx context.Context) (err error) {
			refused, err = firstRefused(ctx, in.peer, wants)
			return err
		})
	}
	switch {
	case refused != "":
		return Verdict{Has: No, Cause: explain(syncproto.Lacking{Path: refused, Why: syncproto.LackMissing})}
	case err != nil:
		return Verdict{Has: Unknown, Cause: err.Error()}
	}
	return Verdict{Has: Unknown, Presumed: true, Cause: "it knows this version, but runs an earlier release that cannot confirm that it is on its disk"}
}

// probes returns requests for the first byte of the files that an inquiry is about.
func (t *Tracker) probes(in inquiry) (wants []syncproto.Want) {
	most := maxProbes
	switch lazy := t.sessions.LazyMembers()[in.peer.ID]; {
	case lazy && in.hurried: // it downloads what it is asked for repeatedly
		return nil
	case lazy || in.hurried:
		most = 1
	}
	add := func(path string, e *merkle.Entry) {
		if t.counts(in.path, path, e) && e.Kind == merkle.File && e.Size > 0 {
			wants = append(wants, syncproto.Want{Path: path, Content: e.Content, Block: merkle.Block{Size: 1}})
		}
	}
	add(in.path, t.tree.Get(in.path))
	n := 0
	for path, e := range t.tree.List(merkle.Listing{Path: in.path}) {
		if n++; n > pageSize || len(wants) == most {
			break
		}
		add(path, e)
	}
	return wants
}

// firstRefused returns the path of the first request that a peer cannot serve, or "".
func firstRefused(ctx context.Context, p *session.Peer, wants []syncproto.Want) (path string, err error) {
	err = requestBlocks(ctx, p, wants, func(i int, err error) {
		if path == "" && errors.Is(err, syncproto.ErrGone) { // the byte itself does not matter
			path = wants[i].Path
		}
	})
	return path, err
}
