package copies

import (
	"context"
	"errors"

	"resonate/merkle"
	"resonate/replica/internal/loop"
	"resonate/replica/internal/session"
	"resonate/syncproto"
)

// A peer of an earlier release answers no query. But it refuses to serve a file that it does not have, which disproves
// a copy. That it serves one proves none: it also serves from its shelf, and files that it has begun to ignore.

// maxProbes is how many files below a directory such a peer is asked for.
const maxProbes = 1024

// probe is judge for a peer of an earlier release.
func (c *Checker) probe(ctx context.Context, in inquiry) Verdict {
	wants, err := loop.Call(ctx, c.loop, func() ([]syncproto.Want, error) { return c.probes(in), nil })
	var refused string
	if err == nil && len(wants) > 0 {
		err = c.patiently(ctx, in, func(ctx context.Context) (err error) {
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
func (c *Checker) probes(in inquiry) (wants []syncproto.Want) {
	most := maxProbes
	switch lazy := c.sessions.LazyMembers()[in.peer.ID]; {
	case lazy && in.hurried: // it downloads what it is asked for repeatedly
		return nil
	case lazy || in.hurried:
		most = 1
	}
	add := func(path string, e *merkle.Entry) {
		if c.counts(in.path, path, e) && e.Kind == merkle.File && e.Size > 0 {
			wants = append(wants, syncproto.Want{Path: path, Content: e.Content, Block: merkle.Block{Size: 1}})
		}
	}
	add(in.path, c.catalog.Tree.Get(in.path))
	n := 0
	for path, e := range c.catalog.Tree.List(merkle.Listing{Path: in.path}) {
		if n++; n > pageSize || len(wants) == most {
			break
		}
		add(path, e)
	}
	return wants
}

// firstRefused returns the path of the first request that a peer cannot serve, or "".
func firstRefused(ctx context.Context, p *session.Peer, wants []syncproto.Want) (path string, err error) {
	stream, err := p.Link.OpenBlocks(ctx)
	if err != nil {
		return "", err
	}
	fetcher := syncproto.NewFetcher(stream)
	defer fetcher.Close()
	defer context.AfterFunc(ctx, func() { fetcher.Close() })()
	err = fetcher.Blocks(wants, func(i int, _ []byte, err error) error {
		if path == "" && errors.Is(err, syncproto.ErrGone) { // the byte itself does not matter
			path = wants[i].Path
		}
		return nil
	})
	return path, err
}
