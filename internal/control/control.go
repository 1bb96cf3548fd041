// Package control is the local API of a running daemon: HTTP with JSON, over a unix socket that only the daemon's user
// can open. The daemon passes its [Services] to [Serve]. A command gets a [Client] from [Dial], and passes it
// to the calls, which calls.go lists. The package's errors keep their identity across the socket.
//
// The API is versioned in its paths (/v1/...). Parameters are form values, because file names are bytes and JSON
// strings are not. Responses are JSON with snake_case names. A path that JSON cannot represent is also in
// "path_base64".
//
// socket_unix.go has the socket. On Windows, package portfile takes its place.
package control

import (
	"context"
	"errors"
	"io"
	"strings"
	"time"
)

// Errors that callers can test for. errors.Is works on both sides of the socket.
var (
	// ErrNotFound means that the path, or an earlier version of it, does not exist.
	ErrNotFound = errors.New("not found")
	// ErrTimeout means that the deadline passed before the work was done.
	ErrTimeout = errors.New("timed out")
	// ErrBadArgument means that the request is invalid, whatever the state of the folder.
	ErrBadArgument = errors.New("bad argument")
	// ErrPaused means that the node is paused, so peers get nothing until it is resumed.
	ErrPaused = errors.New("this node is paused")
	// errBusy means that the limit of concurrent calls is reached.
	errBusy = errors.New("too many requests")
	// ErrNoDaemon means that no daemon listens at the socket. Only [Client] returns it.
	ErrNoDaemon = errors.New("no daemon is running")
	// errInUse means that a daemon already listens at the socket. Only [Listen] returns it.
	errInUse = errors.New("another daemon is running")
)

// ErrorText returns an error's text for users. It omits the text of ErrBadArgument, which only classifies the error.
func ErrorText(err error) string {
	return strings.ReplaceAll(err.Error(), ": "+ErrBadArgument.Error(), "")
}

// Daemon is a running node's API for its folder. Paths are relative to the folder, with slashes; "" is the whole
// folder. All methods are safe for concurrent use, and honour ctx.
type Daemon interface {
	// Status describes the node at this moment. It does not wait for work in progress.
	Status(ctx context.Context) (Status, error)
	// Wait returns when all connected peers have the current state of path and everything below it. It returns
	// ErrTimeout at ctx's deadline, and ErrPaused if the node is paused.
	Wait(ctx context.Context, path string) error
	// WaitMajority is like Wait, but waits until any majority of the folder's nodes, including this one, stores the
	// files. A node that ignores one, cannot store it or has not downloaded it does not count.
	WaitMajority(ctx context.Context, path string) error
	// AwaitWhole returns when no change at or below path is on its way into or out of this folder, as far as this node
	// knows. The result is a hash of what is synced there, or "" if nothing is.
	AwaitWhole(ctx context.Context, path string) (state string, err error)
	// History lists this node's earlier versions at and below path, sorted by path and then newest first.
	History(ctx context.Context, path string) ([]HistoryVersion, error)
	// Held lists the changes that need approval.
	Held(ctx context.Context) ([]Held, error)
	// Approve sends the held changes of the given paths, or all if none is given, and returns their number.
	Approve(ctx context.Context, paths []string) (int, error)
	// Revert undoes the held changes of the given paths, or all if none is given, and returns their number.
	Revert(ctx context.Context, paths []string) (int, error)
	// Pause stops syncing for the given time, or with 0 until Resume. On a paused node it changes the end.
	Pause(ctx context.Context, length time.Duration) (Paused, error)
	// Resume ends a pause, and reports whether there was one.
	Resume(ctx context.Context) (bool, error)
	// Ignored lists this machine's own ignore patterns, in the order in which they apply.
	Ignored(ctx context.Context) ([]Pattern, error)
	// Ignore adds such patterns, and Unignore removes them. Both return the number that changed.
	Ignore(ctx context.Context, patterns []string) (int, error)
	Unignore(ctx context.Context, patterns []string) (int, error)
	// OwnRules returns the lines of those patterns, with the comments among them. CommentOwnRules replaces the
	// comments by those in lines, where each belongs to the pattern that follows it. It changes no pattern.
	OwnRules(ctx context.Context) ([]string, error)
	CommentOwnRules(ctx context.Context, lines []string) error
	// OnlyHere lists the changes that no other machine is known to have.
	OnlyHere(ctx context.Context) (OnlyHere, error)
	// Tree lists one page of the synced paths at and below a path. It returns ErrNotFound if there are none.
	Tree(ctx context.Context, q TreeQuery) (TreePage, error)
	// Why returns what the node knows about a path, whether it is synced or not.
	Why(ctx context.Context, q WhyQuery) (Why, error)
	// Check verifies the index against the folder. It calls report with each difference, periodically with its
	// progress, and last with a summary. It stops at the first error of report.
	Check(ctx context.Context, o CheckOptions, report func(CheckReport) error) error
	// Events calls report with each new event, starting with EventListening, until ctx is done or report fails. A slow
	// listener loses events, and gets their number. It returns errBusy if there are too many listeners.
	Events(ctx context.Context, report func(Event) error) error
	// Audit flushes the audit log as far as possible, and returns its location.
	Audit(ctx context.Context) (AuditPlace, error)
	// Browse lists or searches the files for people. It returns a page of names in natural order, the directories
	// first.
	Browse(ctx context.Context, q BrowseQuery) (BrowsePage, error)
	// Directory reports the states of the names in a directory, for a file manager. It reads no file, and does not wait
	// for work in progress. It leaves out names that are ignored, not selected, or not found yet. The server adds the
	// locks.
	Directory(ctx context.Context, path string) (DirectoryView, error)
	// WriteListing writes, for a dry run, what the node would publish and hold if it also ignored the patterns in
	// exclude. The format is that of docs/dev/protocol.md. It changes nothing, and returns an error only if w fails.
	WriteListing(ctx context.Context, w io.Writer, exclude []string) error
	// Lost lists the versions whose content the node cannot get, sorted by path.
	Lost(ctx context.Context) ([]LostFile, error)
	// AcceptLost replaces the lost versions at and below the paths, or all, by the last good ones, and returns their
	// number. With force it includes those that are only unavailable.
	AcceptLost(ctx context.Context, paths []string, force bool) (int, error)
	// Pinned lists the paths that a node with files on demand always has. A pin covers everything below its path.
	Pinned(ctx context.Context) ([]string, error)
	// Pin adds pins, and Unpin removes them. Both return the number that changed.
	Pin(ctx context.Context, paths []string) (int, error)
	Unpin(ctx context.Context, paths []string) (int, error)
	Resolver
	Restorer
	Selector
}
