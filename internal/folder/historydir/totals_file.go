package historydir

import (
	"context"
	"slices"

	"resonate/internal/folder/statefile"
	"resonate/merkle"
	"resonate/pkg/encoding/wire"
	"resonate/pkg/fs/safefs"
)

// The totals of the history outlast a stop in a file of the state directory. It is written without a sync: if it is
// missing or damaged, the history is read again. docs/formats/state.md describes it.

var totalsFormat = wire.Format{Err: merkle.ErrFormat}

func (m *mirrorTotals) fields(c *wire.Codec) {
	wire.String(c, 1, &m.dir)
	wire.Fixed(c, 2, &m.mtime)
	wire.Fixed(c, 3, &m.ctime)
	wire.Message(c, 4, m.own.fields)
	wire.Message(c, 5, m.space.fields)
	wire.CheckedList(c, 6, &m.linked, (*linkedFile).fields, func(*linkedFile) error { return nil })
	wire.Uint(c, 7, &m.versions)
	wire.Uint(c, 8, &m.entries)
	wire.Fixed(c, 9, &m.oldest)
	wire.Fixed(c, 10, &m.newest)
}

func (s *Space) fields(c *wire.Codec) {
	wire.Uint(c, 1, &s.Bytes)
	wire.Uint(c, 2, &s.Inodes)
}

func (f *linkedFile) fields(c *wire.Codec) {
	wire.Uint(c, 1, &f.inode)
	wire.Message(c, 2, f.space.fields)
}

func totalsFields(list *[]mirrorTotals) func(*wire.Codec) {
	return func(c *wire.Codec) {
		wire.CheckedList(c, 1, list, (*mirrorTotals).fields, func(m *mirrorTotals) error {
			if m.dir == "" {
				return nil
			}
			return safefs.Valid(m.dir)
		})
	}
}

// load takes the saved totals of the mirrors. Those with a change since the start are read again anyway.
func (t *Totals) load() {
	var list []mirrorTotals
	b, ok := statefile.HistoryTotals.Checked(t.h.folder.State)
	if !ok || totalsFormat.Decode(b, totalsFields(&list)) != nil {
		list = nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	byDir := map[string]*mirror{"": t.top}
	for _, saved := range list {
		above, name := merkle.SplitPath(saved.dir)
		m, parent := t.top, byDir[above]
		if parent == nil {
			continue
		}
		if saved.dir != "" {
			if m = parent.subs[name]; m == nil {
				m = parent.addSub(name)
			}
		}
		saved.newestRead = saved.newest
		m.mirrorTotals = saved
		byDir[saved.dir] = m
	}
	t.sum = nil
}

// save writes the totals, if they have changed. It reads no mirror: one that is stale is saved without its times.
func (t *Totals) save() {
	t.reading <- struct{}{}
	defer func() { <-t.reading }()
	if !t.loaded {
		return
	}
	var list []mirrorTotals
	for _, m := range t.all() {
		list = append(list, t.toSave(m))
	}
	if !t.unsaved {
		return
	}
	t.unsaved = false
	if !slices.ContainsFunc(list, func(m mirrorTotals) bool { return m.entries > 0 }) {
		_ = statefile.HistoryTotals.Remove(t.h.folder.State) // there is usually none
	} else if err := statefile.HistoryTotals.Write(t.h.folder.State, wire.Append(nil, totalsFields(&list))); err != nil {
		t.h.log.Debug("cannot save the totals of the history: the next start reads it again", "cause", err)
	}
}

// toSave returns the totals of m with what was added to it.
func (t *Totals) toSave(m *mirror) mirrorTotals {
	t.mu.Lock()
	hasAdded := len(m.added) > 0
	t.mu.Unlock()
	if hasAdded {
		_, _ = t.count(context.Background(), m) // after an error it is stale
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	totals := m.mirrorTotals
	if t.due[m] {
		totals.mtime, totals.ctime = 0, 0
	}
	return totals
}
