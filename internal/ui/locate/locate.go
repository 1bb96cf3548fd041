// Package locate finds the folder that a command refers to, paths in it, and its daemon.
//
// [Abs] decides how a typed path is spelled.
package locate

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/node/clone"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
)

// MarkerDir is resonate's own directory in a synced folder. MarkerFile in it marks the folder as synced.
const (
	MarkerDir  = ".resonate"
	MarkerFile = "marker"
)

// ErrMissing means that a named folder does not exist.
var ErrMissing = errors.New("it does not exist")

// Folder returns the absolute path of dir or, if dir is empty, of the nearest synced folder at or above the working
// directory.
func Folder(dir string) (string, error) {
	if dir != "" {
		abs, err := Abs(dir)
		if err != nil {
			return "", fmt.Errorf("find folder %s: %w", display.Name(dir), err)
		}
		return abs, CheckDirectory(abs)
	}
	here, err := os.Getwd()
	if err != nil {
		return "", fmt.Errorf("find the working directory: %w", err)
	}
	if top, ok := Enclosing(here); ok {
		return top, nil
	}
	return "", OutsideError{failure.Usage{
		Cause:  fmt.Sprintf("%s is not inside a synced folder", display.Name(here)),
		Remedy: "specify one with -dir, or list all with: resonate status -all",
	}}
}

// An OutsideError means that no folder was named, and the working directory is in none.
type OutsideError struct{ error }

func (e OutsideError) Unwrap() error { return e.error }

// Enclosing returns the nearest synced folder at or above path.
func Enclosing(path string) (top string, ok bool) {
	at, err := Abs(path)
	for ; err == nil && !HasMarker(at); at = filepath.Dir(at) {
		if at == filepath.Dir(at) {
			return "", false
		}
	}
	return at, err == nil
}

// HasMarker reports whether dir is a synced folder.
func HasMarker(dir string) bool {
	st, err := os.Lstat(filepath.Join(dir, MarkerDir, MarkerFile))
	return err == nil && st.Mode().IsRegular()
}

// IsShared reports whether the folder top has met another node or a store.
func IsShared(top string) bool {
	m, err := folder.ReadMarker(top)
	return err == nil && m.Folder.Shared
}

// CheckDirectory returns an error with a remedy unless dir is a readable directory.
func CheckDirectory(dir string) error {
	what := "open folder " + display.Name(dir)
	var st fs.FileInfo
	f, err := os.Open(dir)
	if err == nil {
		defer f.Close()
		st, err = f.Stat()
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return failure.New(what, ErrMissing, "create it first (mkdir "+display.ShellPath(dir)+"), or choose another with -dir")
	case errors.Is(err, fs.ErrPermission):
		return failure.New(what, errors.New("permission denied"), "give yourself access ("+AccessAdvice("rwx", dir)+"), or run as its owner")
	case err != nil:
		return failure.New(what, err, "choose another folder with -dir")
	case !st.IsDir():
		return failure.New(what, errors.New("it is not a directory"), "specify a directory with -dir")
	}
	return nil
}

// A StoppedError means that no daemon runs on a folder. It wraps control.ErrNoDaemon.
type StoppedError struct{ Folder string }

func (e StoppedError) Error() string {
	return fmt.Sprintf("%v on %s", control.ErrNoDaemon, display.Name(e.Folder))
}

func (e StoppedError) Unwrap() error { return control.ErrNoDaemon }

// IsStopped reports whether no daemon could be dialled. It is false for a daemon that went away during a request.
func IsStopped(err error) bool { return errors.As(err, new(StoppedError)) }

// Dial connects to the daemon of the folder top. If none runs, the error is a StoppedError.
func Dial(ctx context.Context, top string) (*control.Client, error) {
	none := StoppedError{top}
	if !HasMarker(top) || clone.IsUnsplit(top) {
		return nil, none
	}
	socket, err := folder.ControlSocket(top)
	if errors.Is(err, fs.ErrNotExist) { // no daemon has opened a socket yet
		return nil, none
	}
	if err != nil {
		return nil, fmt.Errorf("find the daemon of %s: %w", display.Name(top), err)
	}
	client, err := control.Dial(ctx, socket)
	if errors.Is(err, control.ErrNoDaemon) {
		return nil, none
	}
	return client, err
}

// Path converts an operand to a slash-separated path relative to the folder top; "" is the folder itself. A relative
// operand starts at the working directory if that leads into the folder, otherwise at the folder. The last element is
// not resolved, because it may be a symlink or deleted.
func Path(top, operand string) (string, error) {
	if operand == "" {
		return "", failure.Usage{Cause: "the path is empty"}
	}
	abs, err := Abs(operand)
	if err != nil {
		return "", fmt.Errorf("find %s: %w", display.Name(operand), err)
	}
	for _, candidate := range []struct{ base, path string }{
		{top, abs},
		{RealPath(top), filepath.Join(RealPath(filepath.Dir(abs)), filepath.Base(abs))},
		{RealPath(top), RealPath(abs)}, // the folder itself, reached by a symlink
	} {
		if rel, ok := Below(candidate.base, candidate.path); ok {
			return rel, nil
		}
	}
	if !filepath.IsAbs(operand) && !insideFolder(top) {
		if rel, ok := Below(top, filepath.Join(top, operand)); ok {
			return rel, nil
		}
	}
	return "", failure.Usage{
		Cause:  fmt.Sprintf("%s is not in the folder %s", display.Name(operand), display.Name(top)),
		Remedy: "name a path inside the folder, or choose another folder with -dir",
	}
}

// CutHome returns the rest of a path that starts with ~ for the home directory.
func CutHome(path string) (rest string, ok bool) {
	if path == "~" || strings.HasPrefix(filepath.ToSlash(path), "~/") {
		return path[1:], true
	}
	return path, false
}

// insideFolder reports whether the working directory is in the folder.
func insideFolder(top string) bool {
	here, err := os.Getwd()
	if err != nil {
		return false
	}
	_, ok := Below(RealPath(top), RealPath(here))
	return ok
}

// Below returns path relative to base, with slashes. It returns false if path is outside base.
func Below(base, path string) (string, bool) {
	rel, err := filepath.Rel(base, path)
	if err != nil || rel == ".." || strings.HasPrefix(rel, ".."+string(filepath.Separator)) {
		return "", false
	}
	if rel == "." {
		return "", true
	}
	return filepath.ToSlash(rel), true
}

// RealPath resolves the symlinks in the part of path that exists.
func RealPath(path string) string {
	if r, err := filepath.EvalSymlinks(path); err == nil {
		return r
	}
	parent := filepath.Dir(path)
	if parent == path {
		return path
	}
	return filepath.Join(RealPath(parent), filepath.Base(path))
}

// WithDaemon calls do with a client from Dial, and closes that afterwards.
func WithDaemon(ctx context.Context, top string, do func(*control.Client) error) error {
	client, err := Dial(ctx, top)
	if err != nil {
		return err
	}
	defer client.Close()
	return do(client)
}

// Running reports whether the folder top has a daemon.
func Running(ctx context.Context, top string) bool {
	return WithDaemon(ctx, top, func(*control.Client) error { return nil }) == nil
}

// Status returns the status of the daemon of the folder top.
func Status(ctx context.Context, top string) (status *control.Status, err error) {
	err = WithDaemon(ctx, top, func(client *control.Client) error {
		st, err := client.Status(ctx)
		if err == nil {
			status = &st
		}
		return err
	})
	return status, err
}

// Folders returns the user's synced folders that exist now.
func Folders(stateHome string) []string {
	return slices.DeleteFunc(folder.Folders(stateHome), func(top string) bool { return !HasMarker(top) })
}

// WasSynced reports whether the user has the state of a folder at the absolute path dir.
func WasSynced(dir, stateHome string) bool {
	return slices.ContainsFunc(folder.Folders(stateHome), func(top string) bool { return RealPath(top) == RealPath(dir) })
}

// Missing returns the absolute path dir and its parents, from the bottom up, as far as they do not exist.
func Missing(dir string) (missing []string) {
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Lstat(dir); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		missing = append(missing, dir)
	}
	return missing
}

// Remember notes whether dir exists and is a synced folder. The returned function restores that: it removes a node that
// was created in the meantime and never met a peer, and then dir and its parents if they are new and empty. It never
// touches a node that existed before.
func Remember(dir, stateHome string) (undo func() error) {
	dir, err := Abs(dir)
	if err != nil {
		return func() error { return nil }
	}
	missing, hadIgnored := Missing(dir), folder.HasIgnored(dir)
	synced := HasMarker(dir) || WasSynced(dir, stateHome)
	return func() error {
		if text, err := os.ReadFile(filepath.Join(dir, folder.MarkerPath)); err == nil && !synced {
			if m, err := folder.ParseMarker(string(text)); err != nil || m.Folder.Shared {
				return err
			}
			if err := folder.UndoNode(dir, stateHome, hadIgnored); err != nil {
				return err
			}
		}
		for _, made := range missing {
			_ = os.Remove(made) // fails unless it is empty
		}
		return nil
	}
}

// Forget is folder.ForgetFolder for the folder that Folder(dir) finds. It also forgets a synced folder that no longer
// exists.
func Forget(dir, stateHome string) (folder.Forgotten, error) {
	top, err := Folder(dir)
	if errors.Is(err, ErrMissing) && WasSynced(top, stateHome) {
		return folder.Forgotten{Path: top}, folder.ForgetPath(top, stateHome)
	}
	if err != nil {
		return folder.Forgotten{}, err
	}
	return folder.ForgetFolder(top, stateHome)
}
