package historydir

import (
	"cmp"
	"context"
	"maps"
	"path"
	"slices"
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/historyname"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// LastKept returns at most most of the paths at and below top whose versions came to the history last. Of a directory
// that was archived whole it returns only that, or top. If absent is set, it leaves out the files that are in the
// folder now. All others that it leaves out have no version after cut, which is zero if there are none.
//
// It reads only names, and only in the mirrors that are new enough.
func (h *History) LastKept(ctx context.Context, top string, most int, absent bool) (paths []string, cut time.Time, err error) {
	if _, err := h.Totals.check(ctx); err != nil {
		return nil, cut, err
	}
	last := lastPaths{h: h, most: most, absent: absent, newest: make(map[string]time.Time)}
	if top != "" {
		err = h.yield(walker{skips: func(file, p string, at time.Time) bool {
			if p == top && !at.IsZero() && h.exists(file) {
				last.add(top, at)
			}
			return p == top
		}}, []string{top}, nil)
	}
	below := folder.Below(top)
	mirrors := h.Totals.mirrors(func(m *mirrorTotals) bool { return m.entries > 0 && below(historyname.Mirrored(m.dir)) })
	slices.SortStableFunc(mirrors, func(a, b mirrorTotals) int { return cmp.Compare(b.newest, a.newest) })
	for _, m := range mirrors {
		if err = cmp.Or(err, ctx.Err()); err != nil || !time.UnixMicro(m.newest).After(last.cut) {
			break
		}
		err = last.addMirror(m.dir)
	}
	last.prune()
	return slices.Sorted(maps.Keys(last.newest)), last.cut, err
}

// lastPaths collects the paths with the newest versions.
type lastPaths struct {
	h      *History
	most   int
	absent bool
	newest map[string]time.Time
	cut    time.Time
}

func (l *lastPaths) addMirror(stored string) error {
	dir, mirror, present := historyname.Mirrored(stored), path.Join(folder.HistoryDir, stored), make(map[string]bool)
	entries, err := l.h.root.ReadDir(mirror)
	for _, e := range entries {
		base, at, isVersion := historyname.Parse(e.Name)
		if !isVersion || !at.After(l.cut) {
			continue
		}
		file := mirror + "/" + e.Name
		p := merkle.Join(dir, l.h.wholeName(file, base))
		if l.absent && l.h.root.KindAt(file, e) != safefs.Dir && (present[base] || l.h.exists(p)) {
			present[base] = true
			continue
		}
		l.add(p, at)
	}
	return folder.IgnoreMissing(err)
}

func (l *lastPaths) add(p string, at time.Time) {
	if at.After(l.newest[p]) {
		l.newest[p] = at
	}
	if len(l.newest)-l.most > l.most/4 {
		l.prune()
	}
}

// prune keeps the newest paths.
func (l *lastPaths) prune() {
	if len(l.newest) <= l.most {
		return
	}
	times := slices.SortedFunc(maps.Values(l.newest), time.Time.Compare)
	l.cut = times[len(times)-l.most-1]
	maps.DeleteFunc(l.newest, func(_ string, at time.Time) bool { return !at.After(l.cut) })
}
