package preview

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"

	"resonate/internal/engine/inspect/dryrun"
	"resonate/internal/folder"
	"resonate/internal/folder/topdir"
	"resonate/internal/node"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/patterns"
)

// An absentError says that the disk of a local peer is not there, or does not seem to be.
type absentError struct{ dir, cause string }

func (e absentError) Error() string {
	return fmt.Sprintf("sync with %s: %s", display.Name(e.dir), e.cause)
}
func (absentError) Unwrap() error { return ErrUnreachable }

// A disk is what is at the path of a local peer.
type disk struct {
	dir          string
	marker       folder.Marker
	missing      bool  // the directory has to be created
	isNew        bool  // it has no node for this user, and becomes a carried folder
	needsConsent error // why that needs the user's consent; nil: it needs none
	needsPerson  bool  // -yes is not enough for that: a script gives it whether the disk is there or not
}

// prepareLocal prepares the folder at a file:// address. One that is not synced yet becomes a carried folder.
func (c Contact) prepareLocal(ctx context.Context, l *local, addr string) error {
	d, err := l.inspect(addr)
	if err != nil {
		return err
	}
	if d.needsConsent != nil && (d.needsPerson || !c.Yes) {
		if err := c.confirm(ctx, d.needsConsent, "Use it anyway?"); err != nil {
			return err
		}
	}
	replaced := l.contacts.Met(addr) != "" && (d.isNew || l.isReplaced(addr, d.marker.Node.String()))
	if replaced {
		if err := c.confirmReplaced(ctx, l, addr); err != nil {
			return err
		}
	}
	if _, member := l.contacts.Member(d.marker.Node.String()); !member && c.mustAsk(l, stranger(addr)) && !d.isEmpty() {
		if err := c.confirmMerge(ctx, l, stranger(addr)); err != nil {
			return err
		}
	}
	c.Made.Adopt(topdir.ModeOf(d.dir))
	if d.isNew {
		if err := c.carry(l, &d); err != nil {
			return err
		}
	}
	if replaced {
		return c.accept(l, addr, d.marker.Node.String())
	}
	return nil
}

// isEmpty reports whether the directory is empty or missing.
func (d disk) isEmpty() bool { return locate.IsEmpty(d.dir) }

// withLocal calls use with the listing of the folder at a file:// address.
func (l *local) withLocal(ctx context.Context, addr string, use func(dryrun.Listing) error) error {
	d, err := l.inspect(addr)
	switch {
	case err != nil:
		return err
	case errors.As(d.needsConsent, new(absentError)):
		return d.needsConsent
	case d.isEmpty():
		return use(dryrun.Empty(d.dir))
	}
	return l.withNeighbour(ctx, d.dir, func(there dryrun.Listing) error {
		there.Name = d.dir
		return use(there)
	})
}

// carry makes a carried folder, and reads its new marker.
func (c Contact) carry(l *local, d *disk) error {
	if d.missing {
		made, err := topdir.Make(d.dir)
		if err != nil {
			return failure.New("create the folder "+display.Name(d.dir), errors.Unwrap(err), "check that the disk is writable for this user")
		}
		mode := topdir.ModeOf(c.Settings.Dir)
		if runtime.GOOS == "windows" { // the same person is another user on the next machine, so no ACL may name this one
			mode = 0o755
		}
		made.Adopt(mode)
		c.notePrivate(d.dir, mode)
	} else if _, err := patterns.FindForeign(d.dir); err != nil {
		return err
	}
	err := folder.Carry(l.optionsFor(d.dir))
	if err == nil {
		d.marker, err = readMarker(d.dir)
	}
	if err != nil {
		if d.missing {
			_ = os.Remove(d.dir) // fails unless it is empty
		}
		return err
	}
	fmt.Fprintf(c.screen().Out, "%s is now a carried folder: it can be synced with other machines, too\n", display.Name(d.dir))
	return nil
}

func (l *local) optionsFor(dir string) folder.Options {
	h := l.homes
	return folder.Options{Dir: dir, StateHome: h.State, ConfigHome: h.Config, RuntimeDir: h.Runtime, Log: slog.New(slog.DiscardHandler)}
}

func readMarker(dir string) (folder.Marker, error) {
	text, err := os.ReadFile(filepath.Join(dir, folder.MarkerPath))
	if err != nil {
		return folder.Marker{}, err
	}
	return folder.ParseMarker(string(text))
}

// inspect finds out what is at a file:// address, and refuses what must not be synced. It changes nothing.
func (l *local) inspect(addr string) (d disk, err error) {
	if d.dir, err = node.LocalPath(addr); err != nil {
		return d, err
	}
	if overlap(l.settings.Dir, d.dir) {
		return d, failure.Usage{
			Cause:  fmt.Sprintf("the peer %s is the folder %s itself, or one of them is inside the other", display.Name(d.dir), display.Name(l.settings.Dir)),
			Remedy: "name a folder elsewhere, such as /media/usb/" + display.Name(filepath.Base(l.settings.Dir)),
		}
	}
	err = locate.CheckDirectory(d.dir)
	if d.missing = errors.Is(err, locate.ErrMissing); err != nil && !d.missing {
		return d, failure.New("", err, "name another folder with -peer")
	}
	if locate.HasMarker(d.dir) {
		return d, l.inspectSynced(&d)
	}
	return d, l.inspectUnsynced(&d, addr)
}

// overlap reports whether two paths are the same directory, or one is inside the other, by whatever links and mounts.
func overlap(a, b string) bool {
	within := func(outer, inner string) bool {
		top, err := os.Stat(outer)
		for inner = locate.RealPath(inner); ; inner = filepath.Dir(inner) {
			if at, statErr := os.Stat(inner); inner == locate.RealPath(outer) || err == nil && statErr == nil && os.SameFile(top, at) {
				return true
			}
			if inner == filepath.Dir(inner) {
				return false
			}
		}
	}
	return within(a, b) || within(b, a)
}

// inspectSynced completes d for a directory with a marker.
func (l *local) inspectSynced(d *disk) error {
	fo, err := folder.Peek(l.optionsFor(d.dir), nil)
	if err != nil {
		return err
	}
	defer fo.Close()
	d.marker, d.isNew = fo.Marker, fo.NewNode
	what, reset := "sync with "+display.Name(d.dir), "resonate forget-folder "+display.ShellPath(d.dir)
	m, _ := l.contacts.Member(d.marker.Node.String())
	related := l.folder != nil && d.marker.Folder.ID == l.folder.Marker.Folder.ID
	switch {
	case !related && l.isSettled() && d.marker.Folder.Shared:
		return failure.New(what, errors.New("it is synced with another folder"), "check the path and the disk; to merge the two anyway, first run: "+reset)
	case m.Forgotten && !d.isNew:
		return failure.New(what, errors.New("its node was forgotten"), "to sync it as a new node, first run: "+reset)
	case d.isNew && (l.folder == nil || d.marker.Node != l.folder.Marker.Node):
		d.needsConsent = failure.New(what, errors.New("it is a synced folder of another machine or user, or a copy of one"),
			"to make it a carried folder, add -yes; a daemon can then no longer run in it")
	}
	return nil
}

// inspectUnsynced completes d for a directory that is missing or has no marker, which is how an unmounted disk looks.
func (l *local) inspectUnsynced(d *disk, addr string) error {
	absent := func(cause, remedy string) error { return failure.New("", absentError{d.dir, cause}, remedy) }
	const gone = "the folder that was synced there is missing: is its disk mounted?"
	met, parent := l.contacts.Met(addr), filepath.Dir(d.dir)
	_, err := os.Stat(parent)
	switch {
	case locate.WasSynced(d.dir, l.homes.State):
		return absent(gone, "mount it; if the folder is gone for good: resonate forget-folder "+display.ShellPath(d.dir))
	case met != "" && !l.forgot(addr):
		return absent(gone, fmt.Sprintf("mount it; on a further disk, use another path; if the old one is gone for good: resonate peers forget %s -dir %s",
			met, display.ShellPath(l.settings.Dir)))
	case errors.Is(err, fs.ErrNotExist):
		return absent(display.Name(parent)+" does not exist: is the disk mounted?", "mount it, or create that directory")
	}
	d.isNew = true
	switch unused := d.isEmpty(); {
	case unused && locate.LacksDisk(d.dir):
		d.needsConsent, d.needsPerson = absent("no disk is mounted there", "mount it; to use this directory without a disk, put a file into it"), true
	case unused && met == "" && folder.WasPortable(d.dir, l.homes.State) && !locate.Apart(d.dir, l.settings.Dir):
		d.needsConsent, d.needsPerson = absent(gone, "mount it; to use this directory without a disk, put a file into it"), true
	case d.missing && locate.IsEmpty(parent) && !locate.IsMountPoint(parent):
		d.needsConsent = absent(display.Name(parent)+" is empty, like a mount point without its disk", "mount the disk; or create the folder, or add -yes")
	}
	return nil
}
