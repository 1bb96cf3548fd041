package fileapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/state/loop"
	"resonate/internal/engine/transfer"
	"resonate/merkle"
	"resonate/pkg/timers"
)

// This file opens the synced version of a file for a script. If the content is not on this disk, it is fetched into an
// unlinked temporary file, and the folder stays as it is.

// openTimeout bounds how long a script waits for a content to arrive.
const openTimeout = 30 * time.Second

// ErrNotHere reports that a content is not on this disk.
var ErrNotHere = errors.New("it is not on this disk")

// Open opens the synced file at a path. If a program writes the file in place, the reader sees those writes.
func (s *Server) Open(ctx context.Context, path string) (file *control.OpenFile, err error) {
	if err := CheckPath(path); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	try := func() (err error) {
		file, err = s.tryOpen(ctx, path)
		return AboutPath(path, err)
	}
	if err = retry(ctx, try); errors.Is(err, control.ErrNoFile) { // a peer may just have created it
		if _, err = s.askPeers(ctx); err == nil {
			err = retry(ctx, try)
		}
	}
	return file, err
}

// tryOpen opens the file that is synced at path now.
func (s *Server) tryOpen(ctx context.Context, path string) (*control.OpenFile, error) {
	var e *merkle.Entry
	var f *os.File
	var version control.FileVersion
	err := s.Loop.Try(ctx, func() (err error) {
		if e, err = s.syncedFile(path); err == nil {
			version = *s.Host.Describe(e)
			f, err = s.Host.Open(path, e)
		}
		return err
	})
	if errors.Is(err, ErrNotHere) {
		f, err = s.fetchUnnamed(ctx, path, e)
	}
	if err != nil {
		return nil, err
	}
	return &control.OpenFile{FileVersion: version, Content: f}, nil
}

// syncedFile returns the file that is synced at path.
func (s *Server) syncedFile(path string) (*merkle.Entry, error) {
	if err := s.Host.Readable(path); err != nil {
		return nil, err
	}
	e := s.Catalog.Tree.Get(path)
	switch {
	case e.IsDir() || s.Catalog.Tree.HasLive(path):
		return nil, fmt.Errorf("%s is a directory: %w", path, control.ErrNotAFile)
	case !e.Live() && s.Host.IgnoreRule(path) != "":
		return nil, fmt.Errorf("%s: it is not synced, and is ignored here by the rule %s: %w", path, s.Host.IgnoreRule(path), control.ErrNoFile)
	case !e.Live():
		return nil, fmt.Errorf("%s: %w", path, control.ErrNoFile)
	case e.Kind != merkle.File:
		return nil, fmt.Errorf("%s is a %s: %w", path, e.Kind, control.ErrNotAFile)
	}
	return e, nil
}

// fetchRetryDelay is the pause after a failed fetch, before another peer is asked.
const fetchRetryDelay = 200 * time.Millisecond

// fetchUnnamed fetches the content of e into a file without a name. e is synced at path, and this disk lacks it.
func (s *Server) fetchUnnamed(ctx context.Context, path string, e *merkle.Entry) (*os.File, error) {
	select {
	case s.receiving <- struct{}{}:
		defer func() { <-s.receiving }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	var f *os.File
	var failed error
	ended, abandoned := make(chan struct{}), false // the loop owns abandoned
	err := s.Loop.Try(ctx, func() error {
		return s.Host.Fetch(path, e, func(temp string, err error) {
			if failed = err; err == nil && !abandoned {
				f, failed = s.Folder.Root.OpenFile(temp)
			}
			if err == nil {
				s.Temps.RemoveOrRetry("get.remove", temp)
			}
			close(ended)
		})
	})
	if errors.Is(err, transfer.ErrNoSource) {
		err = fmt.Errorf("%s is not on this disk: %w: %w", path, err, control.ErrNotSynced)
	}
	if err != nil {
		return nil, err
	}
	select {
	case <-ended:
		if failed == nil {
			return f, nil
		}
		_ = timers.Sleep(ctx, fetchRetryDelay) // the caller notices the end of ctx
		return nil, LaterError{"it is not on this disk, and a peer did not send it: " + failed.Error()}
	case <-ctx.Done():
	case <-s.Loop.Ended():
	}
	_ = s.Loop.Do(context.WithoutCancel(ctx), func() { abandoned = true }) // when the loop has ended, nothing more comes
	select {
	case <-ended:
		if f != nil { // it has just arrived
			f.Close()
		}
	default:
	}
	return nil, fmt.Errorf("%s is not on this disk, and is being fetched: %w: %w", path, control.ErrTimeout, cmp.Or(context.Cause(ctx), loop.ErrStopped))
}
