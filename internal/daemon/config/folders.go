package config

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/statefile"
	"resonate/internal/node/clone"
	"resonate/internal/ui/display"
	"resonate/internal/ui/locate"
	"resonate/pkg/fs/private"
	"resonate/pkg/sys/errkind"
)

// A Folder is one of the user's folders, as it was found on the disk.
type Folder struct {
	Path    string
	Socket  string // where its daemon listens, if one runs; "" before the first start
	Missing bool   // it was synced here, but its marker is gone
	MovedTo string // where a missing folder is now, if it was found
	Witness bool   // it is the state of a witness, whose port is its name
	Err     error  // why it could not be examined

	real   string // Path without symlinks
	synced bool   // a node has recorded Path
}

// diskTimeout is how long a list waits for a folder's disk.
const diskTimeout = 3 * time.Second

var errNoDisk = errors.New("its disk does not respond")

// A Lister lists the user's folders: those that have a node, and those that a configuration file names. It is safe for
// concurrent use.
type Lister struct {
	homes   Homes
	home    string
	examine prober
	search  prober // apart from examine, because it may meet other disks
}

// Lister returns a Lister. home replaces ~ in the paths of configuration files.
func (h Homes) Lister(home string) *Lister {
	return &Lister{homes: h, home: home, examine: prober{look: h.examine}, search: prober{look: h.search}}
}

// List returns the folders, sorted by path, without the removed ones. One whose disk hangs has an Err, and delays only
// the first list that meets it.
func (l *Lister) List(ctx context.Context) []Folder {
	var all, unique []Folder
	for _, path := range folder.Folders(l.homes.State) {
		all = append(all, Folder{Path: path, real: path, synced: true, Err: errNoDisk})
	}
	for _, path := range l.homes.configured(l.home) {
		all = append(all, Folder{Path: path, real: path, Err: errNoDisk})
	}
	l.examine.update(ctx, all)
	for _, f := range all {
		if !slices.ContainsFunc(unique, func(g Folder) bool { return g.Path == f.Path || g.real == f.real }) {
			unique = append(unique, f)
		}
	}
	states := folder.States(l.homes.State)
	unique = slices.DeleteFunc(unique, func(f Folder) bool { return folder.IsRemoved(states[f.Path]) })
	l.search.update(ctx, unique)
	slices.SortFunc(unique, func(a, b Folder) int { return strings.Compare(a.Path, b.Path) })
	return unique
}

// examine looks for the marker of a folder.
func (h Homes) examine(f Folder) Folder {
	f.real, f.Witness, f.Err = locate.RealPath(f.Path), filepath.Dir(f.Path) == h.WitnessDir(), nil
	_, err := os.Lstat(filepath.Join(f.Path, folder.MarkerPath))
	switch {
	case err == nil && f.synced && !clone.IsUnsplit(f.Path): // else the marker was copied or moved here, and names another directory's daemon
		f.Socket, _ = folder.ControlSocket(f.Path)
	case errors.Is(err, fs.ErrNotExist), errkind.Is(err, syscall.ENOTDIR):
		f.Missing = f.synced
	case err != nil:
		f.Err = fmt.Errorf("it cannot be read: %w", errors.Unwrap(err))
	}
	return f
}

// search looks for a missing folder under another name.
func (h Homes) search(f Folder) Folder {
	if f.Missing {
		f.MovedTo = folder.MovedTo(f.Path, h.State)
	}
	return f
}

// A prober looks at folders, each in a goroutine. A system call on a hung disk cannot be interrupted, so a probe may
// outlast the call that started it. Later calls then share it, and start no other.
type prober struct {
	look    func(Folder) Folder
	pending sync.Map // of *probe, by the Folder that it started with
}

type probe struct {
	until time.Time
	done  chan struct{}
	found Folder // set before done is closed
}

// update replaces each folder with what look returns for it, unless that takes longer than diskTimeout.
func (r *prober) update(ctx context.Context, folders []Folder) {
	var probes []*probe
	for _, f := range folders {
		probes = append(probes, r.start(f))
	}
	for i, p := range probes {
		select {
		case <-p.done:
		case <-ctx.Done():
		case <-time.After(time.Until(p.until)):
		}
		select {
		case <-p.done: // also if its time is up by now
			folders[i] = p.found
		default:
		}
	}
}

func (r *prober) start(f Folder) *probe {
	p := &probe{until: time.Now().Add(diskTimeout), done: make(chan struct{})}
	if running, ok := r.pending.LoadOrStore(f, p); ok {
		return running.(*probe)
	}
	go func() {
		p.found = r.look(f)
		r.pending.Delete(f)
		close(p.done)
	}()
	return p
}

// WitnessDir returns the directory that has a folder for each of the user's witnesses.
func (h Homes) WitnessDir() string { return filepath.Join(h.State, "resonate", "witness") }

// configured returns the folders that the user's configuration files name, except forgotten ones.
func (h Homes) configured(home string) (paths []string) {
	files, _ := h.Files() // resonate config check reports that
	for _, f := range files {
		if dir := f.Folder(home); filepath.IsAbs(dir) && !h.isForgotten(f, dir) {
			paths = append(paths, filepath.Clean(dir))
		}
	}
	return paths
}

// isForgotten reports whether dir, the folder of a configuration, was forgotten since the file was last changed.
func (h Homes) isForgotten(f File, dir string) bool {
	text := statefile.Forgotten.For(f.Name).Text(filepath.Join(h.State, "resonate"))
	return text != "" && text == forgottenText(f, dir)
}

func forgottenText(f File, dir string) string {
	info, err := os.Stat(f.Path)
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%d %s\n", info.ModTime().UnixNano(), dir)
}

// Forget is locate.Forget, followed by unlist. It also accepts a folder that is only configured.
func (h Homes) Forget(dir, home string) (folder.Forgotten, error) {
	top, _ := locate.Folder(dir) // locate.Forget reports the error
	_, configured := h.FileFor(top, home)
	was := folder.Forgotten{Path: top}
	if top == "" || !configured || locate.HasMarker(top) || locate.WasSynced(top, h.State) {
		var err error
		if was, err = locate.Forget(dir, h.State); err != nil {
			return was, err
		}
	}
	return was, h.unlist(top, home)
}

// unlist keeps the configuration files of the folder top from listing it, until they change, and the host from
// running it. The files stay, so that their rules apply if the folder is started again.
func (h Homes) unlist(top, home string) error {
	files, err := h.Files()
	for _, f := range files {
		if dir := f.Folder(home); dir != "" && locate.RealPath(dir) == locate.RealPath(top) {
			states := filepath.Join(h.State, "resonate")
			_, hostErr := h.SetHosted(f.Name, false)
			err = errors.Join(err, hostErr, private.MkdirAll(states),
				statefile.Forgotten.For(f.Name).Write(states, []byte(forgottenText(f, dir))))
		}
	}
	if err != nil {
		return fmt.Errorf("remove %s from the list of folders: %w", display.Name(top), err)
	}
	return nil
}
