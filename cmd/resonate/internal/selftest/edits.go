package selftest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/pkg/fs/durable"
	"resonate/pkg/timers"
)

const (
	// editedFiles is how many files are edited, in turn.
	editedFiles = 4
	// editPause is the pause between edits. It lets each be measured separately, and keeps their rate below the burst
	// limit at which a node holds changes back: 100 within a few seconds, in a small folder.
	editPause = 200 * time.Millisecond
	// editPoll is how often the daemon is asked which peers have an edit. It is the resolution of the measurement.
	editPoll = 500 * time.Microsecond
	// editTimeout is how long an edit may take to arrive.
	editTimeout = 10 * time.Second
	// draftName is the temporary name of a file that will replace another.
	draftName = "draft"
)

// fileName is the name of one of the edited files.
func fileName(i int) string { return fmt.Sprintf("file%d.txt", i) }

// path returns the slash-separated path of a test file, relative to the folder.
func (t *Tester) path(name string) string { return t.name + "/" + name }

// onDisk returns the file system path of a test file.
func (t *Tester) onDisk(name string) string { return filepath.Join(t.c.Folder, t.name, name) }

// content returns a file's content after the given number of edits. Each edit adds a line, so that the size changes.
func content(name string, edits int) []byte {
	var b bytes.Buffer
	for i := range edits + 1 {
		fmt.Fprintf(&b, "%s of a selftest of resonate, edit %d\n", name, i)
	}
	return b.Bytes()
}

// makeFiles makes the directory and the files that will be edited, and waits until the peers have them.
func (t *Tester) makeFiles(ctx context.Context) error {
	if err := os.Mkdir(t.onDisk(""), 0o755); err != nil {
		return fmt.Errorf("create the test directory: %w", err)
	}
	for i := range editedFiles {
		name := fileName(i)
		if err := os.WriteFile(t.onDisk(name), content(name, 0), 0o644); err != nil {
			return fmt.Errorf("create a test file: %w", err)
		}
	}
	if w, err := t.c.Daemon.Why(ctx, control.WhyQuery{Path: t.name}); err != nil {
		return err
	} else if w.State == "ignored" {
		return fmt.Errorf("the test directory %s is ignored by the rule %s: add the rule !%s*/", t.name, w.Ignored, DirPrefix)
	}
	for i := range editedFiles {
		if arrived, err := t.arrives(ctx, fileName(i)); err != nil || !arrived {
			return err // arrives has recorded the failure
		}
	}
	return nil
}

// edits edits the files in turn until end. It measures the time until this node knows that every connected peer has the
// edit in its folder, which includes the acknowledgment's way back.
func (t *Tester) edits(ctx context.Context, end time.Time) (Latency, error) {
	var took []time.Duration
	for i := 0; i == 0 || time.Now().Before(end); i++ {
		name := fileName(i % editedFiles)
		began, err := t.edit(name, i/editedFiles%2 == 0)
		if err != nil {
			return Latency{}, fmt.Errorf("edit a test file: %w", err)
		}
		arrived, err := t.arrives(ctx, name)
		switch {
		case err != nil:
			return Latency{}, err
		case !arrived:
			return latencyOf(took), nil // one is enough to know that something is wrong
		}
		took = append(took, time.Since(began))
		if err := timers.Sleep(ctx, editPause); err != nil {
			return Latency{}, err
		}
	}
	return latencyOf(took), nil
}

// edit edits a file, either in place or by renaming a new file over it, as editors do. It returns the time just before
// the edit became visible.
func (t *Tester) edit(name string, rename bool) (began time.Time, err error) {
	before := content(name, t.made[name])
	t.made[name]++
	after := content(name, t.made[name])
	if rename {
		if err := os.WriteFile(t.onDisk(draftName), after, 0o644); err != nil {
			return began, err
		}
		began = time.Now()
		return began, durable.Rename(t.onDisk(draftName), t.onDisk(name))
	}
	f, err := durable.OpenFile(t.onDisk(name), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return began, err
	}
	began = time.Now()
	_, err = f.Write(after[len(before):])
	return began, errors.Join(err, f.Close())
}

// arrives waits until every connected peer has the last edit of a file. A timeout is a finding, not an error.
func (t *Tester) arrives(ctx context.Context, name string) (bool, error) {
	size := int64(len(content(name, t.made[name])))
	late := time.Now().Add(editTimeout)
	tick := time.NewTicker(editPoll)
	defer tick.Stop()
	for {
		w, err := t.c.Daemon.Why(ctx, control.WhyQuery{Path: t.path(name), Local: true})
		if err != nil {
			return false, err
		}
		lacking := t.lacking(w, size)
		if lacking == "" {
			return true, nil
		}
		if time.Now().After(late) {
			t.found(NotArrived, "an edit of %s did not reach all peers within %v: %s", t.path(name), editTimeout, lacking)
			return false, nil
		}
		select {
		case <-ctx.Done():
			return false, context.Cause(ctx)
		case <-tick.C:
		}
	}
}

// lacking says why some connected peer lacks the version of a file with the given size. It returns "" if all have it.
func (t *Tester) lacking(w control.Why, size int64) string {
	if w.Synced == nil || w.Synced.Kind != "file" || w.Synced.Size != size {
		return strings.TrimSpace("this node has not sent it: " + w.Cause)
	}
	count := 0
	for _, p := range w.Peers {
		switch {
		case !p.Connected || t.sendOnly[p.ID]:
		case p.Has != "yes" && !p.Knows:
			return fmt.Sprintf("peer %s (%.7s): %s", p.Name, p.ID, p.Cause)
		default:
			count++
		}
	}
	if count == 0 {
		return ErrNoPeer.Error()
	}
	return ""
}
