package replica

import (
	"context"
	"io"
	"log/slog"

	"resonate/internal/engine/inspect/dryrun"
	"resonate/internal/engine/inspect/dryscan"
	"resonate/internal/engine/safety/recovery"
	"resonate/internal/folder"
	"resonate/merkle"
)

// This file lists a folder for a dry run, from its index if no daemon runs, and otherwise from the running replica.
// Package dryscan does the scan, and package dryrun compares two listings.

// ListOptions say which folder List reads, and with which settings a node would run it.
type ListOptions struct {
	Options
	Folder  *folder.Folder // from folder.Peek; it must stay open while the listing is used
	Exclude []string       // as passed to folder.Peek
	Name    string         // of the node
}

func (o ListOptions) scan() *dryscan.Scan {
	return dryscan.New(dryscan.Config{
		Folder: o.Folder, Exclude: o.Exclude, Name: o.Name, Mode: o.Mode.String(), SendOnly: o.Mode == Send, ReceiveOnly: o.Mode == Receive,
		Lazy: o.Lazy, KeepOwner: o.KeepOwner, Policy: o.Policy, Burst: o.Burst,
	})
}

// List returns what a replica would publish and hold if it were opened now. It changes nothing.
func List(ctx context.Context, o ListOptions) (dryrun.Listing, error) {
	s := o.scan()
	if err := s.FromIndex(ctx, recovery.BootID()); err != nil {
		return dryrun.Listing{}, err
	}
	return s.List(ctx)
}

// WriteListing implements control.Daemon.
func (ip *inspector) WriteListing(ctx context.Context, w io.Writer, exclude []string) error {
	return ip.writeListing(ctx, w, exclude, false)
}

// WriteListingForPeer writes the listing of this folder for a dry run on another machine.
func (ip *inspector) WriteListingForPeer(ctx context.Context, w io.Writer) error {
	return ip.writeListing(ctx, w, nil, true)
}

func (ip *inspector) writeListing(ctx context.Context, w io.Writer, exclude []string, forPeer bool) error {
	o := ip.o.folder()
	o.Fresh, o.Log = false, slog.New(slog.DiscardHandler)
	fo, err := folder.Peek(o, exclude)
	if err == nil {
		defer fo.Close()
	}
	return dryrun.Write(w, func() (dryrun.Listing, error) {
		if err != nil {
			return dryrun.Listing{}, err
		}
		fo.Root.Seen = ip.folder.Shown.Of // the read-only mode of a locked file is no change
		s := ListOptions{Options: ip.o, Folder: fo, Exclude: exclude, Name: ip.Name()}.scan()
		s.ForPeer = forPeer
		if err := ip.copyState(ctx, s); err != nil {
			return dryrun.Listing{}, err
		}
		return s.List(ctx)
	})
}

// listPage is how many paths copyState copies in one turn of the loop.
const listPage = 4096

// copyState gives a dry scan the state that this replica would save now.
func (ip *inspector) copyState(ctx context.Context, s *dryscan.Scan) (err error) {
	load := func(path string, _ *merkle.Entry) {
		rec := ip.savePath(path).Record
		if rec == nil {
			return
		}
		s.Load(path, *rec)
		for _, e := range append(rec.Before[:len(rec.Before):len(rec.Before)], rec.Entry) {
			if e.Live() {
				s.KeepText(e.Content, ip.bases.InMemory(e.Content))
			}
		}
	}
	for part, more := (merkle.Listing{Deleted: true}), true; more; {
		if more, err = ip.catalog.ListPage(ctx, &part, listPage, load); err != nil {
			return err
		}
	}
	return ip.loop.Do(ctx, func() {
		for _, f := range []pathFlag{onHold, keptNonEmpty} { // these may have no entry
			for path := range ip.paths.with(f) {
				load(path, nil)
			}
		}
		meta := ip.meta(false)
		meta.Reserved = ip.catalog.Stamps.Last()
		s.Resume(*meta, ip.lostVersions.Clone(), ip.tick)
		if ip.pause.On() {
			s.Note("the folder is paused; the list shows what would be synced after resonate resume")
		}
	})
}
