package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"resonate/cmd/resonate/internal/conflicts"
	"resonate/internal/control"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/pkg/sys/process"
)

// merge runs the user's merge tool on temporary copies of both versions, and submits the result.
func (q conflictCall) merge(ctx context.Context, tool string) error {
	one, err := control.GetConflict(ctx, q.client, q.path)
	if err != nil {
		return err
	}
	switch one = control.SplitAsCopy(one); {
	case one.Split != nil:
		return conflicts.SplitError(one)
	case len(one.Copies) > 1:
		return failure.Usage{Cause: fmt.Sprintf("%s has %d conflict copies", display.Name(one.Path), len(one.Copies)),
			Remedy: "name the copy to merge; list them with: resonate conflicts list " + display.ShellPath(one.Path)}
	case one.Mine == nil:
		return failure.New("merge "+display.Name(one.Path), errors.New("the file no longer exists"), "keep the copy: -keep theirs")
	case one.Mine.Kind != "file" || one.Copies[0].Kind != "file":
		return failure.New("merge "+display.Name(one.Path), errors.New("only regular files can be merged"), "resolve it with -keep")
	}
	dir, err := mergeDir(q.dir)
	if err != nil {
		return err
	}
	keepsResult := false
	defer func() {
		if !keepsResult {
			os.RemoveAll(dir)
		}
	}()
	files := mergeFilesIn(dir, one.Path)
	if err := q.fetchInto(ctx, files, one); err != nil {
		return fmt.Errorf("merge %s: %w", display.Name(one.Path), err)
	}
	unsaved, err := backdate(files.merged)
	if err != nil {
		return fmt.Errorf("merge %s: %w", display.Name(one.Path), err)
	}
	if err := q.run(ctx, tool, files); err != nil {
		return failure.New("merge "+display.Name(one.Path), fmt.Errorf("%s: %w", display.Name(tool), err), "nothing was changed; the merge command must exit with 0")
	}
	merged, err := openSaved(files.merged, unsaved)
	if err != nil {
		return failure.New("merge "+display.Name(one.Path), err, "nothing was changed; the merge command must write its result to $MERGED before it exits")
	}
	defer merged.Close()
	done, err := q.client.ResolveMerged(ctx, one, merged)
	if keepsResult = errors.Is(err, control.ErrHeldElsewhere); keepsResult {
		return failure.New("merge "+display.Name(one.Path), err, "nothing was changed, and your result is kept as "+
			display.ShellPath(files.merged)+"; merge again when the lock is released")
	}
	if err != nil {
		return err
	}
	return q.print(done, renderResolved(done))
}

// backdate gives a file an earlier mtime, and returns that. Any save then changes it, also on a coarse clock.
func backdate(path string) (time.Time, error) {
	if err := os.Chtimes(path, time.Time{}, time.Now().Add(-time.Hour)); err != nil {
		return time.Time{}, err
	}
	info, err := os.Stat(path)
	if err != nil {
		return time.Time{}, err
	}
	return info.ModTime(), nil
}

// openSaved opens the result of a tool. It fails if that still has the mtime unsaved.
func openSaved(path string, unsaved time.Time) (*os.File, error) {
	if info, err := os.Stat(path); err == nil && info.ModTime().Equal(unsaved) {
		return nil, errors.New("the merge command saved nothing")
	}
	return os.Open(path)
}

// mergeDir creates a temporary directory outside the folder, so that it is not synced.
func mergeDir(folder string) (string, error) {
	dir, err := os.MkdirTemp("", "resonate-merge-")
	if err != nil {
		return "", err
	}
	if _, inside := locate.Below(locate.RealPath(folder), locate.RealPath(dir)); inside {
		return "", errors.Join(failure.New("create a temporary directory",
			fmt.Errorf("%s is inside the synced folder", display.Name(os.TempDir())), "set TMPDIR to a directory outside it; on Windows, set TMP"), os.Remove(dir))
	}
	return dir, nil
}

// mergeFiles are the paths of a tool's input and output.
type mergeFiles struct{ base, mine, theirs, merged string }

// mergeFilesIn gives them the file's extension, by which tools detect its type.
func mergeFilesIn(dir, path string) mergeFiles {
	ext := filepath.Ext(path)
	if len(ext) > 16 {
		ext = ""
	}
	in := func(name string) string { return filepath.Join(dir, name+ext) }
	return mergeFiles{in("base"), in("mine"), in("theirs"), in("merged")}
}

// fetchInto writes the versions of a conflict to files. The merged file starts as a copy of mine.
func (q conflictCall) fetchInto(ctx context.Context, files mergeFiles, one control.Conflict) error {
	var base bytes.Buffer // small: bases are stored only for texts that can be merged
	if err := control.ConflictBase(ctx, q.client, one.Copies[0].Path, &base); errors.Is(err, control.ErrNotFound) {
		base.Reset()
	} else if err != nil {
		return err
	}
	if err := os.WriteFile(files.base, base.Bytes(), 0o600); err != nil {
		return err
	}
	mine, theirs := one.Mine.Path, one.Copies[0].Path
	if len(conflicts.OwnCopies(one)) > 0 {
		mine, theirs = theirs, mine
	}
	for _, f := range []struct{ name, path string }{{files.mine, mine}, {files.theirs, theirs}, {files.merged, mine}} {
		to, err := os.OpenFile(f.name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		err = control.ConflictText(ctx, q.client, f.path, to)
		if err := errors.Join(err, to.Close()); err != nil {
			return err
		}
	}
	return nil
}

// run runs the tool in the shell, on the terminal. It sets our variables, and those of git's mergetools.
func (q conflictCall) run(ctx context.Context, tool string, files mergeFiles) error {
	cmd := process.Shell(ctx, tool)
	cmd.Env = append(os.Environ(), "BASE="+files.base, "MINE="+files.mine, "LOCAL="+files.mine, "THEIRS="+files.theirs,
		"REMOTE="+files.theirs, "MERGED="+files.merged)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = q.In, q.Out, q.Err
	if q.asJSON {
		cmd.Stdout = q.Err
	}
	return cmd.Run()
}
