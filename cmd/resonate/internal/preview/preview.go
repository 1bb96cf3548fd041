// Package preview finds out what a sync would do, without changing anything: for -dry-run, and for the questions before
// the first contact with a peer.
package preview

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/runner"
	"resonate/internal/engine/inspect/dryrun"
	"resonate/internal/engine/replica"
	"resonate/internal/folder"
	"resonate/internal/network/members"
	"resonate/internal/node"
	"resonate/internal/ui/display"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/patterns"
	"resonate/internal/ui/terminal"
)

// A local is a folder on this machine, opened for reading.
type local struct {
	settings *config.Settings
	homes    config.Homes
	env      func(string) string
	folder   *folder.Folder  // nil: the directory does not exist yet
	exclude  []string        // the patterns that a start would add
	daemon   *control.Client // nil: none runs
	contacts *node.Contacts
	listing  *dryrun.Listing // nil until it is needed, and always if the daemon lists the folder
	streams  []io.Closer     // of the daemon's listings
}

// open opens the folder that checked settings name. The caller closes it.
func open(ctx context.Context, s *config.Settings, h config.Homes, env func(string) string) (l *local, err error) {
	l = &local{settings: s, homes: h, env: env, exclude: s.Exclude, contacts: new(node.Contacts)}
	if errors.Is(locate.CheckDirectory(s.Dir), locate.ErrMissing) {
		return l, nil
	}
	l.folder, l.exclude, err = patterns.Stopped{
		Dir: s.Dir, StateHome: h.State, ConfigHome: h.Config, RuntimeDir: h.Runtime, Fresh: s.Fresh, KeepOwner: s.KeepOwner,
		Log: slog.New(slog.DiscardHandler),
	}.Peek(s.Exclude)
	if err != nil {
		return nil, err
	}
	if l.daemon, err = locate.Dial(ctx, s.Dir); err == nil || errors.Is(err, control.ErrNoDaemon) {
		l.contacts, err = node.ReadContacts(l.folder.State, h.Config)
	}
	if err != nil {
		l.close()
		return nil, err
	}
	if l.contacts.Relay = cmp.Or(string(s.Relay), l.contacts.Relay); l.daemon != nil {
		l.contacts.Relay = "" // the daemon is there under the same key
	}
	return l, nil
}

func (l *local) close() {
	for _, stream := range l.streams {
		stream.Close()
	}
	if l.folder != nil {
		l.folder.Close()
	}
	if l.daemon != nil {
		l.daemon.Close()
	}
}

// shared reports whether the folder has met a peer.
func (l *local) shared() bool { return l.folder != nil && l.folder.Marker.Folder.Shared }

// full reports whether the folder has anything besides resonate's own directory.
func (l *local) full() bool {
	if l.folder == nil {
		return false
	}
	list, err := l.folder.Root.ReadDir(".")
	return err != nil || len(list) > 1 || len(list) == 1 && list[0].Name != folder.StateDir
}

// list returns the folder's listing. Its items can be read once.
func (l *local) list(ctx context.Context) (list dryrun.Listing, err error) {
	host, _ := os.Hostname()
	s := l.settings
	o := replica.ListOptions{Folder: l.folder, Exclude: l.exclude, Name: host + ":" + filepath.Base(s.Dir),
		Mode: s.Mode, Policy: s.Conflict, KeepOwner: s.KeepOwner, Lazy: s.Mount.Lazy, Burst: runner.Burst(s)}
	switch {
	case l.listing != nil:
		return *l.listing, nil
	case l.folder == nil:
		list = dryrun.Empty(o.Name)
		list.Mode, list.Node.Patterns = s.Mode.String(), []byte(strings.Join(o.Exclude, "\n"))
		return list, nil
	case l.daemon != nil:
		return l.listByDaemon(ctx)
	}
	if list, err = replica.List(ctx, o); err == nil {
		l.listing = &list
	}
	return list, err
}

// listByDaemon returns the listing of the running daemon, which has its own settings.
func (l *local) listByDaemon(ctx context.Context) (dryrun.Listing, error) {
	stream, err := l.daemon.OpenListing(ctx, l.settings.Exclude)
	if err != nil {
		return dryrun.Listing{}, err
	}
	l.streams = append(l.streams, stream)
	return dryrun.Read(stream)
}

// openOther opens a folder with its recorded settings, as a login to it would.
func openOther(ctx context.Context, dir string, env func(string) string) (*local, error) {
	f, err := runner.Open(dir, nil, runner.Temporary, env)
	if err != nil {
		return nil, err
	}
	return open(ctx, f.Settings, f.Homes, env)
}

// OnlyAnswers reports whether the folder dir has peers, but no address of any.
func OnlyAnswers(ctx context.Context, dir string, env func(string) string) bool {
	l, err := openOther(ctx, dir, env)
	if err != nil {
		return false
	}
	defer l.close()
	peers := l.peers(nil)
	return len(peers) > 0 && !l.contacts.HasStore() && !slices.ContainsFunc(peers, func(c node.Contact) bool { return len(c.Addresses) > 0 })
}

// errNoParent means that a pass would not create a peer's folder.
var errNoParent = errors.New("the folder cannot be created: create the directory above it first, or correct the path")

// Gone returns the error for a login to a folder that has disappeared.
func Gone(dir string) error {
	return fmt.Errorf("folder %s was synced before, but is missing now: is its disk mounted?", display.Name(dir))
}

// Serve prints the listing of the folder dir, for a preview on another machine.
func Serve(ctx context.Context, dir string, c terminal.Console) (err error) {
	if dir, err = locate.Folder(dir); err != nil && !errors.Is(err, locate.ErrMissing) {
		return err
	}
	l, err := openOther(ctx, dir, c.Env)
	if err != nil {
		return err
	}
	defer l.close()
	if l.folder == nil && folder.WasHere(dir, l.homes.State) {
		return Gone(dir)
	}
	if _, err := os.Stat(filepath.Dir(dir)); errors.Is(err, os.ErrNotExist) {
		return errNoParent
	}
	return dryrun.Write(c.Out, func() (dryrun.Listing, error) { return l.list(ctx) })
}

// errOld means that a peer cannot list its files.
var errOld = errors.New("resonate there is too old to list its files: upgrade it")

// An unreachable is the error of a peer that has not answered with a listing.
type unreachable struct {
	error
	member bool // but it is known to be a member
}

func (e unreachable) Unwrap() error { return e.error }

// withRemote calls use with the listing of a peer, from the first of its addresses that answers.
func (l *local) withRemote(ctx context.Context, peer node.Contact, use func(dryrun.Listing) error) error {
	var failed unreachable
	labelled := func(there dryrun.Listing) error {
		if there.Name = members.HostOf(there.Name); peer.ID != "" {
			there.Name = peer.Name
		}
		return use(there)
	}
	for _, addr := range peer.Addresses {
		if node.IsLocal(addr) {
			return l.withLocal(ctx, addr, use)
		}
		if dir := l.neighbour(ctx, addr, peer.ID); dir != "" {
			return l.withNeighbour(ctx, dir, labelled)
		}
		stream, member, err := l.contacts.OpenList(ctx, addr, peer.ID)
		if err == nil {
			defer stream.Close()
			defer context.AfterFunc(ctx, func() { stream.Close() })()
			var there dryrun.Listing
			if there, err = dryrun.Read(stream); err == nil {
				return labelled(there)
			}
		}
		if errors.Is(err, errors.ErrUnsupported) || strings.Contains(err.Error(), "not defined: -list") {
			return unreachable{errOld, member}
		}
		failed.error = cmp.Or(failed.error, err)
	}
	failed.error = cmp.Or(failed.error, errors.New("no address is known: it has to connect to this machine"))
	return failed
}

// neighbour returns the folder of the user's daemon that listens at a loopback address, or "". Such a daemon trusts a
// new folder once that has a key, but a preview must not make one.
func (l *local) neighbour(ctx context.Context, addr, id string) string {
	host, port, _ := net.SplitHostPort(addr)
	if host != "localhost" && !net.ParseIP(host).IsLoopback() {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second) // one of them may be frozen
	defer cancel()
	for _, dir := range locate.Folders(l.homes.State) {
		s, err := locate.Status(ctx, dir)
		if err == nil && strings.HasSuffix(s.Listen, ":"+port) && (id == s.NodeID || id == "" && !s.SharedPort) {
			return dir
		}
	}
	return ""
}

func (l *local) withNeighbour(ctx context.Context, dir string, use func(dryrun.Listing) error) error {
	other, err := openOther(ctx, dir, l.env)
	if err != nil {
		return err
	}
	defer other.close()
	there, err := other.list(ctx)
	if err != nil {
		return err
	}
	return use(there)
}

// peers returns the peers at the named addresses or, if there are none, all that are configured or remembered.
func (l *local) peers(named []string) (list []node.Contact) {
	if len(named) == 0 {
		return l.contacts.List(l.settings.Peers)
	}
	for _, addr := range named {
		list = append(list, node.Contact{ID: l.contacts.Met(addr), Name: addr, Addresses: []string{addr}})
	}
	return list
}
