package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"time"

	"resonate/beneath"
	"resonate/control"
	"resonate/folder"
	"resonate/merkle"
	"resonate/replica/internal/catalog"
	"resonate/transfer"
)

// openTime bounds how long a script waits for a content to be here.
const openTime = 30 * time.Second

// errNowhere tells that a content is not on this disk.
var errNowhere = errors.New("it is not on this disk")

// OpenAgreed opens the agreed file at a path: see control.Files. If a program writes the file in place, the reader sees
// those writes.
func (r *Replica) OpenAgreed(ctx context.Context, path string) (*control.OpenFile, error) {
	if err := ScriptPath(path); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, openTime)
	defer cancel()
	for asked := false; ; {
		e, f, err := r.tryOpen(ctx, path)
		var later laterError
		switch {
		case err == nil:
			return &control.OpenFile{FileVersion: *r.versionOutside(ctx, e), Content: f}, nil
		case errors.Is(err, control.ErrNoFile) && !asked:
			asked = true // it may be new
			if _, err := r.askPeers(ctx); err != nil {
				return nil, err
			}
			continue
		case !errors.As(err, &later):
			return nil, err
		}
		select {
		case <-time.After(awaitStep):
		case <-ctx.Done():
			return nil, fmt.Errorf("%s: %w: %w: %w", path, later, control.ErrTimeout, context.Cause(ctx))
		}
	}
}

// versionOutside is versionOf for goroutines other than the loop.
func (r *Replica) versionOutside(ctx context.Context, e *merkle.Entry) *control.FileVersion {
	v := new(control.FileVersion)
	if r.loop.Do(ctx, func() { *v = *r.versionOf(e) }) != nil { // the replica ends, and the names of its peers with it
		*v = control.FileVersion{Kind: e.Kind.String(), Hash: e.Content.String(), Size: e.Size, MTime: catalog.TimeOf(e.MTime)}
	}
	return v
}

// tryOpen opens what is agreed at path by now, and returns it.
func (r *Replica) tryOpen(ctx context.Context, path string) (e *merkle.Entry, f *os.File, err error) {
	doErr := r.loop.Do(ctx, func() {
		if e, err = r.agreedFile(path); err == nil {
			f, err = r.openHere(path, e)
		}
	})
	switch {
	case doErr != nil:
		return nil, nil, doErr
	case errors.Is(err, errNowhere):
		f, err = r.fetchUnnamed(ctx, path, e)
	}
	return e, f, err
}

// agreedFile returns the file that is agreed at path.
func (r *Replica) agreedFile(path string) (*merkle.Entry, error) {
	if h := r.at(path).held; h == nil {
		if err := r.awaitRest(path); err != nil {
			return nil, err
		}
	}
	e := r.tree.Get(path)
	switch {
	case e.IsDir() || r.tree.HasLive(path):
		return nil, fmt.Errorf("%s is a directory: %w", path, control.ErrNotAFile)
	case !e.Live() && r.ignores(path, false):
		return nil, fmt.Errorf("%s: it is not synced, and is ignored here by the rule %s: %w", path, r.ignoreRule(path), control.ErrNoFile)
	case !e.Live():
		return nil, fmt.Errorf("%s: %w", path, control.ErrNoFile)
	case e.Kind != merkle.File:
		return nil, fmt.Errorf("%s is a %s: %w", path, e.Kind, control.ErrNotAFile)
	}
	return e, nil
}

// openHere opens the content of e, the agreed entry of path. It returns errNowhere if this disk lacks the content.
func (r *Replica) openHere(path string, e *merkle.Entry) (*os.File, error) {
	if r.isShelved(path) && r.onShelf[e.Content] {
		return r.root.OpenFile(onShelf(e.Content))
	}
	disk := r.catalog.CurrentDisk(path)
	if disk.Kind != merkle.File || r.at(path).held != nil {
		return nil, errNowhere
	}
	f, err := r.root.OpenFile(path)
	if err == nil {
		info, statErr := beneath.Fstat(f)
		if statErr == nil && folder.SameDisk(disk, info) {
			return f, nil
		}
		f.Close()
	}
	if r.ignores(path, false) {
		return nil, errNowhere // local edits of an ignored file are never shared
	}
	r.look(path, false)
	return nil, laterError{"it has just changed here"}
}

// unnamedAgain is the pause after a failed fetch, before another peer is asked.
const unnamedAgain = 200 * time.Millisecond

// fetchUnnamed fetches the content of e into a file without a name. e is agreed at path, and this disk lacks it.
func (r *Replica) fetchUnnamed(ctx context.Context, path string, e *merkle.Entry) (*os.File, error) {
	select {
	case r.receiving <- struct{}{}:
		defer func() { <-r.receiving }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	type result struct {
		file *os.File
		err  error
	}
	got := make(chan result, 1)
	in := &incoming{path: path, theirs: e, came: time.Now(), tries: rand.IntN(math.MaxInt16)} // whichever peer
	in.onFetch = func(temp string, err error) {
		r.forgetUnderway(in)
		var f *os.File
		if err == nil {
			f, err = r.openUnnamed(temp)
		}
		got <- result{f, err}
	}
	var err error
	if doErr := r.loop.Do(ctx, func() { err = r.fetch(in) }); doErr != nil {
		return nil, doErr
	}
	var wait waitError
	switch {
	case errors.As(err, &wait):
		return nil, laterError{"it is being fetched for " + wait.path}
	case errors.Is(err, transfer.ErrNoSource):
		return nil, fmt.Errorf("%s is not on this disk: %w: %w", path, err, control.ErrNotSynced)
	case err != nil:
		return nil, err
	}
	select {
	case res := <-got:
		if res.err == nil {
			return res.file, nil
		}
		select {
		case <-time.After(unnamedAgain):
		case <-ctx.Done():
		}
		return nil, laterError{"it is not on this disk, and a peer did not send it: " + res.err.Error()}
	case <-ctx.Done():
	case <-r.loop.Ended():
	}
	_ = r.loop.Do(context.WithoutCancel(ctx), func() { // when the loop has ended, nothing more comes
		in.onFetch = func(temp string, err error) {
			r.forgetUnderway(in)
			if err == nil {
				r.temps.RemoveOrRetry("get.remove", temp)
			}
		}
	})
	select {
	case res := <-got: // it has just arrived
		if res.err == nil {
			res.file.Close()
		}
	default:
	}
	return nil, fmt.Errorf("%s is not on this disk, and is being fetched: %w: %w", path, control.ErrTimeout, cmp.Or(context.Cause(ctx), ErrStopped))
}

// openUnnamed opens a temporary file and unlinks it.
func (r *Replica) openUnnamed(temp string) (*os.File, error) {
	f, err := r.root.OpenFile(temp)
	r.temps.RemoveOrRetry("get.remove", temp)
	return f, err
}
