package reader

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/disk/dirtyranges"
	"resonate/internal/folder"
	"resonate/internal/test/fixture"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A slowSplitter is called while a long file is read.
type slowSplitter func()

func (s slowSplitter) SplitLong(_ string, source io.ReaderAt, info safefs.Info) (merkle.BlockList, error) {
	s()
	list, _, err := merkle.Split(io.NewSectionReader(source, 0, info.Size), nil)
	return list, err
}

func start(f *fixture.Fixture, during slowSplitter) *Pool {
	p := New(f.Folder, f.Loop, new(dirtyranges.Tracker), during)
	p.Start()
	return p
}

func firstResult(f *fixture.Fixture, p *Pool) Result {
	var results []Result
	f.Until(func() bool {
		results = p.Results()
		return len(results) > 0
	})
	return results[0]
}

func TestGroupKeepsItsResultsInOrder(t *testing.T) {
	f := fixture.New(t)
	p := start(f, nil)
	jobs := make([]Job, 5*batchFiles+1)
	for i := range jobs {
		jobs[i] = Job{Path: fmt.Sprint(i), Trigger: changecheck.ByScan}
		f.Write(jobs[i].Path, jobs[i].Path)
	}
	var g *Group
	f.Do(func() {
		g = p.ReadGroup(jobs)
		p.Read(Job{Path: "missing", Trigger: changecheck.ByScan})
	})
	f.Until(g.Done)
	for i, res := range g.Results {
		if res.Job != jobs[i] || !res.Stable || string(res.Data) != res.Path {
			t.Fatalf("result %d: got %+v", i, res)
		}
	}
	if res := firstResult(f, p); res.Path != "missing" || !folder.Absent(res.Err) {
		t.Errorf("beside the group: got %+v, want the missing file", res)
	}
	if got := p.FilesRead(); got != len(jobs)+1 {
		t.Errorf("got %d reads, want %d", got, len(jobs)+1)
	}
}

func TestSmallFileOvertakesBulkWork(t *testing.T) {
	for _, trigger := range []changecheck.Trigger{changecheck.ByScan, changecheck.ByEvent} {
		f := fixture.New(t)
		p := start(f, func() { <-t.Context().Done() })
		f.Write("long", strings.Repeat("x", LongFile))
		f.Write("edit", "new")
		f.Do(func() {
			for range workers() + 1 {
				p.Read(Job{Path: "long", Size: LongFile, Trigger: trigger})
			}
			if edit := (Job{Path: "edit"}); p.Delays(edit) {
				p.ReadEdit(edit)
			} else {
				p.Read(edit)
			}
		})
		if res := firstResult(f, p); string(res.Data) != "new" {
			t.Errorf("trigger %v: got %+v, want the edit", trigger, res)
		}
	}
}

func TestWriteDuringReadIsNoticed(t *testing.T) {
	f := fixture.New(t)
	p := start(f, func() { f.Write("long", "shorter") })
	f.Write("long", strings.Repeat("x", LongFile))
	f.Do(func() { p.Read(Job{Path: "long", Size: LongFile}) })
	if res := firstResult(f, p); res.Stable || res.Err != nil {
		t.Errorf("got stable=%v, %v; want an unstable read", res.Stable, res.Err)
	}
}
