package history

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder/audit"
	"resonate/internal/folder/historydir"
)

// A deleter is a node that has deleted files, and its peer, which keeps them.
type deleter struct {
	*Restorer
	t      *testing.T
	peer   *Restorer
	log    *audit.Log // of both
	now    time.Time
	isAway bool
	served sync.WaitGroup
	listed counter // bytes that the peer has sent
}

type deleterHost struct {
	auditHost
	d *deleter
}

func (h deleterHost) Settle(context.Context, string, time.Duration) (Settled, error) {
	peer := Peer{Name: "peer", Open: h.d.open}
	if h.d.isAway {
		peer.Open = nil
	}
	return Settled{Peers: []Peer{peer}}, h.d.log.Flush()
}

func newDeleter(t *testing.T) *deleter {
	d := &deleter{t: t, log: &audit.Log{Dir: t.TempDir()}, now: time.Now().Add(-20 * day).Truncate(time.Second)}
	log := slog.New(slog.DiscardHandler)
	d.Restorer = &Restorer{Host: deleterHost{auditHost(d.log.Dir), d}, Modes: new(Modes), Log: log}
	d.peer = &Restorer{Host: auditHost(d.log.Dir), Modes: new(Modes), Log: log}
	d.Folder, d.History = claim(t)
	d.peer.Folder, d.peer.History = claim(t)
	t.Cleanup(func() { d.served.Wait(); d.log.Close() })
	return d
}

func (d *deleter) open(context.Context) (io.ReadWriteCloser, error) {
	here, there := net.Pipe()
	d.served.Go(func() { _ = d.peer.Serve(d.t.Context(), there, Requester{}) })
	return struct {
		io.Reader
		io.WriteCloser
	}{io.TeeReader(here, &d.listed), here}, nil
}

// remove writes and deletes a file after a pause.
func (d *deleter) remove(path string, pause time.Duration) {
	d.now = d.now.Add(pause)
	d.log.Add(recordOf(path+"=", d.now.Add(-time.Microsecond)))
	d.log.Add(recordOf(path+"-", d.now))
	kept := filepath.Join(d.peer.Folder.Root.Name(), historydir.KeptPath(path, d.now))
	if err := errors.Join(os.MkdirAll(filepath.Dir(kept), 0o700), os.WriteFile(kept, nil, 0o600)); err != nil {
		d.t.Fatal(err)
	}
}

func rowsOf(files []control.DeletedFile) (rows []string) {
	for _, f := range files {
		rows = append(rows, fmt.Sprintln(f.Path, f.Directory, f.Time.UnixMicro(), f.Version != nil))
	}
	return rows
}

func TestLastDeletedIsTheEndOfTheWholeList(t *testing.T) {
	d := newDeleter(t)
	for i := range 3 * leastPaths {
		d.remove(fmt.Sprint("old", i), time.Minute)
	}
	d.now = d.now.Add(time.Hour)
	for i := range leastPaths + 50 { // one row, which is more than a window
		d.remove(fmt.Sprintf("album/%d/photo", i), time.Second)
	}
	d.remove("moved/letter", time.Minute)
	d.log.Add(recordOf("moved>on", d.now.Add(time.Second)))
	d.log.Add(recordOf("on>further", d.now.Add(2*time.Second)))
	for _, d.isAway = range []bool{false, true} {
		whole, err := d.Deleted(t.Context(), "")
		last, lastErr := d.LastDeleted(t.Context(), "", 3)
		if err := errors.Join(err, lastErr); err != nil {
			t.Fatal(err)
		}
		if len(last.Files) < leastPaths+52 || len(last.Files) == len(whole.Files) || !last.More {
			t.Fatalf("away %v: got %d files of %d, more %v, want the last three rows", d.isAway, len(last.Files), len(whole.Files), last.More)
		}
		oldest := slices.MinFunc(last.Files, func(a, b control.DeletedFile) int { return a.Time.Compare(b.Time) })
		want := slices.DeleteFunc(whole.Files, func(f control.DeletedFile) bool { return f.Time.Before(oldest.Time) })
		if !slices.Equal(rowsOf(last.Files), rowsOf(want)) {
			t.Errorf("away %v: got\n%s\nwant\n%s", d.isAway, rowsOf(last.Files), rowsOf(want))
		}
	}
}

func TestPeerListsOnlyWhatIsAskedFor(t *testing.T) {
	sent := func(others int) map[string]counter {
		d, bytes := newDeleter(t), make(map[string]counter)
		for i := range others {
			d.remove(fmt.Sprintf("%04d", i), time.Minute)
		}
		d.remove("a/note", time.Minute)
		d.log.Add(recordOf("a>b", d.now.Add(time.Second)))
		for name, ask := range map[string]func() (int, error){
			"a screen": func() (int, error) {
				last, err := d.LastDeleted(t.Context(), "", 50)
				return len(last.Files), err
			},
			"the last versions": func() (int, error) {
				last, err := d.LastVersions(t.Context(), "", 50)
				return len(last.Versions), err
			},
			"a renamed file": func() (int, error) {
				all, err := d.AllHistory(t.Context(), "b/note")
				return len(all.Versions), err
			},
			"a row": func() (int, error) {
				p, err := d.PreviewRestoreDeleted(t.Context(), "", []string{"b/note"})
				return p.Created.Count, err
			},
		} {
			d.listed = 0
			if found, err := ask(); found == 0 || err != nil {
				t.Errorf("%s: got %d, %v, want some", name, found, err)
			}
			bytes[name] = d.listed
		}
		return bytes
	}
	few, many := sent(leastPaths+1), sent(4*leastPaths)
	for name := range few {
		if many[name] != few[name] {
			t.Errorf("%s: the peer sends %d bytes, and %d with a larger history", name, few[name], many[name])
		}
	}
}
