package historydir

import (
	"context"
	"path"
	"slices"
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/historyname"
	"resonate/merkle"
)

// mirrorTotals is how much one mirror holds, without the mirrors in it. The times of versions are in microseconds since
// 1970.
type mirrorTotals struct {
	dir          string // the mirror, from the top of the history
	mtime, ctime int64  // of the mirror, before it was read
	own          Space  // of the mirror itself

	space          Space        // of its versions, without those in linked
	linked         []linkedFile // a line for each name of a file that has several
	versions       int64        // files and links
	entries        int64        // those, and empty directories
	oldest, newest int64
	newestRead     int64 // newest, when the whole mirror was read
}

// readMirror measures the mirror dir, and returns the names of the mirrors in it, in order.
func readMirror(ctx context.Context, h *History, dir string) (m mirrorTotals, subs []string, err error) {
	m.dir = dir
	m.stat(h)
	w := walker{h: h, visit: m.count, skips: func(file, _ string, at time.Time) bool {
		if at.IsZero() {
			subs = append(subs, path.Base(file))
		}
		return at.IsZero()
	}}
	err = w.walkMirror(ctx, dir, Space{})
	m.newestRead = m.newest
	slices.Sort(subs)
	return m, subs, err
}

// countAdded adds some new names in the mirror to its totals. It skips a name that came while the mirror was read.
func (m *mirrorTotals) countAdded(ctx context.Context, h *History, added []string) error {
	m.stat(h)
	m.linked = slices.Clip(m.linked)
	var names []keptName
	dir := &keptDir{file: path.Join(folder.HistoryDir, m.dir), users: int64(len(added))}
	slices.Sort(added)
	for _, name := range slices.Compact(added) {
		if base, at, isVersion := historyname.Parse(name); isVersion && at.UnixMicro() > m.newestRead {
			names = append(names, keptName{dir: dir, name: name, length: int32(len(base))})
		}
	}
	w := walker{h: h, visit: m.count}
	return w.walk(ctx, historyname.Mirrored(m.dir), names)
}

func (m *mirrorTotals) stat(h *History) {
	info, own := h.spaceOf(path.Join(folder.HistoryDir, m.dir))
	m.mtime, m.ctime, m.own = info.MTime, info.CTime, own
}

func (m *mirrorTotals) count(versions []stored) error {
	for _, v := range versions {
		at := v.Time.UnixMicro()
		if m.entries++; m.entries == 1 {
			m.oldest, m.newest = at, at
		}
		m.space, m.oldest, m.newest = m.space.plus(v.space), min(m.oldest, at), max(m.newest, at)
		if v.link != nil {
			m.space, m.linked = m.space.minus(v.link.space), append(m.linked, *v.link)
		}
		if v.Kind != merkle.Dir.String() {
			m.versions++
		}
	}
	return nil
}

func (m *mirrorTotals) hasOlder(than time.Time) bool {
	return m.entries > 0 && m.oldest <= than.UnixMicro()
}

// addTo adds the versions of m to use, and reports whether there are any. counted has the linked files in use.
func (m *mirrorTotals) addTo(use *Usage, counted map[uint64]bool) bool {
	if m.entries == 0 {
		return false
	}
	use.Space, use.Versions = use.plus(m.space), use.Versions+int(m.versions)
	for _, f := range m.linked {
		if !counted[f.inode] {
			counted[f.inode], use.Space = true, use.plus(f.space)
		}
	}
	if oldest := time.UnixMicro(m.oldest).UTC(); use.Oldest.IsZero() || oldest.Before(use.Oldest) {
		use.Oldest = oldest
	}
	if newest := time.UnixMicro(m.newest).UTC(); newest.After(use.Newest) {
		use.Newest = newest
	}
	return true
}
