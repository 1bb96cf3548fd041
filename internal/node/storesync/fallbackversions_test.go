package storesync_test

import (
	"context"
	"errors"
	"maps"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"resonate/internal/store/backend"
	"resonate/internal/store/format"
	"resonate/internal/store/memory"
	"resonate/internal/test/level"
)

// breakOff runs a round in which the store takes nothing after the first head.
func (m *machine) breakOff() {
	m.t.Helper()
	var wroteHead atomic.Bool
	m.setHook(func(_ context.Context, c memory.Call, do func() error) error {
		if c.Op == backend.Put && wroteHead.Load() {
			return errors.New("the lid is closed")
		}
		if c.Op == backend.Put && strings.HasPrefix(c.Name, "heads") {
			wroteHead.Store(true)
		}
		return do()
	})
	if m.try() == nil {
		m.t.Fatal("the upload has not broken off")
	}
	m.setHook(nil)
}

func TestUnfinishedUploadLeavesTheLastStoredVersions(t *testing.T) {
	level.E2E(t)
	repository := []string{"r/.git/HEAD=ref: refs/heads/main", "r/.git/objects/pack/old.pack=old"}
	for name, c := range map[string]struct {
		before, small []string
		large         string // the file whose upload breaks off
		renames       bool
	}{
		"file":       {before: []string{noise("f", 2, 1<<20)}, large: "f"},
		"database":   {before: []string{"db=old"}, small: []string{"db-wal=new"}, large: "db"},
		"log":        {before: []string{"db=old", "db-wal=old log"}, small: []string{"db=new"}, large: "db-wal"},
		"repository": {before: repository, small: []string{"r/.git/packed-refs=new"}, large: "r/.git/objects/pack/new.pack"},
		"rename":     {before: repository, renames: true, large: "r2/.git/objects/pack/new.pack"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			a := w.join("a", c.before...)
			b := w.join("b")
			if c.renames {
				w.must(os.Rename(a.path("r"), a.path("r2")))
			}
			a.write(append(c.small, "note=complete", noise(c.large, 1, format.MaxPack+1))...)
			a.breakOff()
			want := append(slices.Clone(c.before), "note=complete")
			_ = b.try()    // it reports the missing file
			if c.renames { // that needs no content
				b.has("r2"+want[0][1:], "r2"+want[1][1:], "note=complete")
			} else {
				b.has(want...)
			}
			b.stop()
			w.objects.Lose(w.names("heads/" + b.replica.Node().String())[0]) // so only a's head has the files
			fresh := w.machine("c")
			fresh.start()
			_ = fresh.try()
			fresh.has(want...)

			a.sync()
			fresh.sync()
			fresh.has(slices.Collect(maps.Keys(a.files()))...)
		})
	}
}

func TestUploadGoesOnIfAnOldHeadCannotBeDeleted(t *testing.T) {
	w := newWorld(t)
	a, files := w.join("a"), []string{"note=one", noise("film", 1, format.MaxPack+1)}
	a.write(files...)
	a.setHook(func(_ context.Context, c memory.Call, do func() error) error {
		if c.Op == backend.Delete && strings.HasPrefix(c.Name, "heads") {
			return errors.New("the line is down")
		}
		return do()
	})
	if a.try() == nil {
		t.Fatal("the round has not failed")
	}
	a.setHook(nil)
	a.sync()
	w.join("b").has(files...)
}
