package filemanager

import (
	"context"
	"maps"
	"net/url"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"resonate/internal/control"
	"resonate/internal/ui/locate"
)

// A round asks a daemon about all watched directories. One follows each event. But some changes have none, such as a
// peer's acknowledgement, so further rounds follow, with pauses that double while nothing changes.
const (
	shortestPause = 250 * time.Millisecond
	longestPause  = 16 * time.Second
	// restPerName keeps the rounds for large directories to about a tenth of the time. The duration of a round is no
	// measure: it may have waited for an election.
	restPerName = 100 * time.Microsecond
)

// namesPerUpdate keeps the file manager responsive while it reads the answer for a large directory.
const namesPerUpdate = 1000

// A signal wakes a goroutine. Several that it has not taken yet are one.
type signal chan struct{}

func (s signal) raise() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// A folder keeps the extension up to date with one daemon.
type folder struct {
	watched func() []*directory
	send    func(update)
	opened  signal // the watched directories have changed
	changed signal // the state of a path may have changed

	daemon atomic.Pointer[daemon]         // nil until it has answered
	shown  map[*directory]map[string]look // what was sent, by name
}

// A daemon is what is known of one. It is immutable.
type daemon struct {
	client *control.Client
	path   string   // of its folder, as the web page names it
	tops   []string // the folder and its mount, without symlinks
	lazy   bool
	stale  time.Time // when to ask again
}

func newFolder(watched func() []*directory, send func(update)) *folder {
	return &folder{
		watched: watched, send: send, opened: make(signal, 1), changed: make(signal, 1), shown: make(map[*directory]map[string]look),
	}
}

// follow returns when the daemon has stopped, or ctx has ended. It leaves nothing shown.
func (f *folder) follow(ctx context.Context, socket string) {
	client, err := control.Dial(ctx, socket)
	if err != nil {
		return
	}
	defer client.Close()
	ctx, cancel := context.WithCancel(ctx)
	var listening sync.WaitGroup
	listening.Go(func() {
		defer cancel()
		_ = client.Events(ctx, func(control.Event) error { f.changed.raise(); return nil })
	})
	defer listening.Wait()

	for pause := shortestPause; ctx.Err() == nil; {
		news := f.round(ctx, client)
		rest := f.rest()
		if pause = min(2*pause, longestPause); news {
			pause = shortestPause
		}
		if f.await(ctx, rest, nil) || f.await(ctx, pause-rest, f.changed) {
			pause = shortestPause
		}
	}
	for d := range f.shown {
		f.show(d, nil)
	}
}

// rest returns the shortest pause between two rounds.
func (f *folder) rest() time.Duration {
	names := 0
	for _, looks := range f.shown {
		names += len(looks)
	}
	return max(shortestPause, min(time.Duration(names)*restPerName, longestPause))
}

// await waits for some time, and reports whether a directory was opened, or the signal raised, before that was over.
func (f *folder) await(ctx context.Context, most time.Duration, also signal) bool {
	select {
	case <-f.opened:
		return true
	case <-also:
		return true
	case <-time.After(most):
	case <-ctx.Done():
	}
	return false
}

// round brings all watched directories up to date, the new ones first. It reports whether anything has changed.
func (f *folder) round(ctx context.Context, client *control.Client) (news bool) {
	ctx, cancel := context.WithTimeout(ctx, locate.AnswerTime) // the emblems of a frozen daemon would be untrue
	defer cancel()
	f.locate(ctx, client)
	watched := f.watched()
	maps.DeleteFunc(f.shown, func(d *directory, _ map[string]look) bool { return !slices.Contains(watched, d) })
	slices.SortFunc(watched, func(a, b *directory) int { return len(f.shown[a]) - len(f.shown[b]) })
	for _, d := range watched {
		news = f.show(d, f.daemon.Load().looks(ctx, d.path)) || news
	}
	return news
}

// locate asks the daemon where its folder is. A daemon answers before it has mounted the folder, so the question is
// repeated each time that its age has doubled.
func (f *folder) locate(ctx context.Context, client *control.Client) {
	if d := f.daemon.Load(); d != nil && time.Now().Before(d.stale) {
		return
	}
	st, err := client.Status(ctx)
	if err != nil {
		return
	}
	d := &daemon{client: client, path: st.Folder.Path, lazy: st.OnDemand != nil, stale: time.Now().Add(time.Since(st.Started))}
	for _, top := range []string{st.Folder.Path, st.Mount} {
		if top != "" && !st.Temporary && st.Mode != "witness" {
			d.tops = append(d.tops, locate.RealPath(top))
		}
	}
	f.daemon.Store(d)
}

// inFolder returns an absolute path without symlinks as a path in the folder. d may be nil.
func (d *daemon) inFolder(path string) (rel string, ok bool) {
	for i := 0; d != nil && i < len(d.tops) && !ok; i++ {
		rel, ok = locate.Below(d.tops[i], path)
	}
	return rel, ok
}

// looks returns what to show in a directory, by name. If the daemon does not answer, or d is nil, that is nothing.
func (d *daemon) looks(ctx context.Context, dir string) map[string]look {
	if d == nil {
		return nil
	}
	rel, inside := d.inFolder(dir)
	tops := slices.DeleteFunc(slices.Clone(d.tops), func(top string) bool { return filepath.Dir(top) != dir })
	if !inside && len(tops) == 0 {
		return nil
	}
	view, err := control.ViewDirectory(ctx, d.client, rel)
	if err != nil {
		return nil
	}
	all := make(map[string]look)
	for _, row := range view.Rows {
		if inside {
			all[row.Name] = lookOf(rel, row, d.lazy, !view.NoLocks)
		} else if row.Name == "" {
			for _, top := range tops {
				all[filepath.Base(top)] = lookOf(rel, row, d.lazy, !view.NoLocks)
			}
		}
	}
	return all
}

// show sends what differs from the last time, and reports whether anything does.
func (f *folder) show(d *directory, now map[string]look) bool {
	changes := make(map[look][]string)
	for name := range f.shown[d] {
		if _, stays := now[name]; !stays {
			changes[look{}] = append(changes[look{}], url.PathEscape(name))
		}
	}
	for name, l := range now {
		if f.shown[d][name] != l {
			changes[l] = append(changes[l], url.PathEscape(name))
		}
	}
	f.shown[d] = now
	for l, names := range changes {
		for some := range slices.Chunk(names, namesPerUpdate) {
			f.send(update{Directory: d.uri, Names: some, Emblem: l.emblem(), Menu: l.menu()})
		}
	}
	return len(changes) > 0
}
