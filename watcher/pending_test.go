package watcher

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"testing"
)

func TestPendingCollapses(t *testing.T) {
	fill := func(p *pending, dir string, n int) {
		for i := range n {
			p.add(path.Join(dir, fmt.Sprint(i)), Content)
		}
	}
	tests := []struct {
		name   string
		fill   func(p *pending)
		paths  int
		rescan []string
	}{
		{"nothing", func(*pending) {}, 0, nil},
		{"below the limit", func(p *pending) { fill(p, "d", perDirMax) }, perDirMax, nil},
		{"one directory", func(p *pending) {
			fill(p, "d", perDirMax+1)
			p.add("d/x/y", Content)
			p.add("e", Content)
			p.add("d", Content)
		}, 2, []string{"d"}},
		{"root", func(p *pending) { p.add("d/x", Content); fill(p, ".", perDirMax+1) }, 0, []string{"."}},
		{"many directories", func(p *pending) {
			p.add("top", Content)
			for i := range pendingMax / 1000 {
				fill(p, fmt.Sprintf("a/%d", i), 1000)
			}
			fill(p, "b/x", 1000)
		}, 1, []string{"a", "b"}},
		{"nested rescans", func(p *pending) { p.addRescan("a/b", Content); p.addRescan("a", Content); p.addRescan("ab", Content) }, 0, []string{"a", "ab"}},
		{"many rescans", func(p *pending) {
			for i := range rescanMax + 1 {
				p.addRescan(fmt.Sprint(i), Content)
			}
		}, 0, []string{"."}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			p := newPending()
			tt.fill(&p)
			sum := 0
			for _, names := range p.dirs {
				sum += len(names)
			}
			if p.n != sum {
				t.Errorf("counts %d names, has %d", p.n, sum)
			}
			b := p.take()
			if len(b.Paths) != tt.paths || !slices.Equal(b.Rescan, tt.rescan) {
				t.Errorf("got %d paths, rescan %q, want %d, %q", len(b.Paths), b.Rescan, tt.paths, tt.rescan)
			}
			if !p.empty() || !slices.IsSorted(b.Paths) {
				t.Errorf("empty after take: %v, sorted: %v", p.empty(), slices.IsSorted(b.Paths))
			}
		})
	}
}

// Each path reports its kind of change. A directory that replaces too many paths reports the strongest of theirs.
func TestPendingTellsWhatChanged(t *testing.T) {
	p := newPending()
	p.add("a", Attributes)
	p.add("moved", Names)
	p.add("moved", Attributes)
	p.add("b", Attributes)
	p.add("b", Content)
	p.add("b", Attributes)
	for i := range perDirMax + 1 {
		p.add(fmt.Sprint("touched/", i), Attributes)
		p.add(fmt.Sprint("written/below/", i), Attributes)
	}
	p.add("touched/x/y", Attributes)
	p.add("written/below/x", Content)
	p.add("late", Attributes)
	b := p.take()
	if want := []string{"a", "b", "late", "moved"}; !slices.Equal(b.Paths, want) {
		t.Errorf("paths %q, want %q", b.Paths, want)
	}
	if want := []string{"touched", "written/below"}; !slices.Equal(b.Rescan, want) {
		t.Errorf("rescan %q, want %q", b.Rescan, want)
	}
	if want := map[string]Change{"a": Attributes, "late": Attributes, "touched": Attributes, "moved": Names}; !maps.Equal(b.Changes, want) {
		t.Errorf("changes %v, want %v", b.Changes, want)
	}

	p.addRescan("d/e", Content)
	p.addRescan("d", Attributes)
	if b := p.take(); !slices.Equal(b.Rescan, []string{"d"}) || b.Change("d") != Content {
		t.Errorf("a directory above one with written files: rescan %q, change %d, want d, %d", b.Rescan, b.Change("d"), Content)
	}
}
