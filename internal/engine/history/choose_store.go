package history

import (
	"slices"
	"time"

	"resonate/merkle"
)

// The audit lacks what happened while this machine was off, or before it joined. The store has those versions with
// their times. This file decides when they take precedence over the audit. It does no I/O.

// inStore returns the store's versions of a path, the oldest first. If the user has named the path, they begin with
// those under its former names.
func (c *chooser) inStore(path string) []version {
	own := c.store.byPath[path]
	if path != c.top {
		return own
	}
	former := slices.DeleteFunc(c.store.underFormerNames(path), func(v version) bool {
		return len(own) > 0 && !v.Time.Before(own[0].Time)
	})
	return append(former, own...)
}

// isOutdated reports whether the store has news from a time that this machine, in the state s, had not received. ended
// are the store's versions that were over by then. A file that is not among them was a concurrent change.
func (s state) isOutdated(news time.Time, ended []version) bool {
	return news.After(s.since) && (s.kind != merkle.File || slices.ContainsFunc(ended, s.matches))
}

// previous returns the wish for what a file held before its last change, under this name or a former one.
func (c *chooser) previous(path string) restoreTarget {
	w := c.previousInAudit(path)
	now, _ := c.past.of(path).last()
	stored := slices.DeleteFunc(slices.Clone(c.inStore(path)), func(v version) bool { return now.hasPart(v) && !now.matches(v) })
	for len(stored) > 0 && stored[len(stored)-1].StoredAs != "" && now.matches(stored[len(stored)-1]) {
		stored = stored[:len(stored)-1] // it was only renamed
	}
	if len(stored) == 0 {
		return c.orLastMissed(w)
	}
	last := stored[len(stored)-1]
	var audited state
	if at, found := c.past.previous(c.past.pathHistoryOf(path)); found {
		audited = c.past.state(at)
	} else if len(w.candidates) > 0 && w.candidates[0].stored == nil {
		audited.since = w.candidates[0].Time
	}
	switch {
	case now.own && audited.kind != 0, now.kind == merkle.File && now.matches(last):
	case audited.isOutdated(last.stored.Since, stored):
		return c.wishForStored(last)
	case audited.matches(last) && last.stored.Deleted: // it goes with the files that this machine never had
		w.when = last.Time
	}
	return w
}

// livesOnInStore reports whether a path that this machine never had was not deleted: it was moved, or is not here yet.
func (c *chooser) livesOnInStore(path string) bool {
	stored := c.store.byPath[path]
	if len(stored) == 0 || slices.ContainsFunc(c.past.of(path), state.live) {
		return false
	}
	last := stored[len(stored)-1].stored
	return last.MovedTo != "" || !last.Deleted && len(c.past.of(path)) == 0
}

// listedInStore returns the store's versions of a path that history may have listed with a time.
func (c *chooser) listedInStore(path string, at time.Time) []version {
	isAt := func(t time.Time) bool { return !t.Before(at) && t.Sub(at) < listedTo }
	return slices.DeleteFunc(slices.Clone(c.versions[path]), func(v version) bool {
		return v.stored == nil || !slices.ContainsFunc(v.stored.Recorded, isAt)
	})
}

// storedAt is versionAt by the store. decided is false if the audit knows at least as much.
func (c *chooser) storedAt(path string, at time.Time) (w restoreTarget, ok, decided bool) {
	var audited state
	if states := c.past.of(path); states.at(at) >= 0 {
		audited = states[states.at(at)]
	}
	stored := c.inStore(path)
	var ended []version
	var current version
	for _, v := range stored {
		switch since := v.stored.Since; {
		case !v.Time.After(at):
			ended = append(ended, v)
		case !since.After(at) && (current.stored == nil || since.After(current.stored.Since)):
			current = v
		}
	}
	if current.stored != nil {
		w = c.wishForStored(current)
		return w, !c.isBack(w), audited.isOutdated(w.since, ended)
	}
	if len(ended) == 0 {
		return w, false, false
	}
	last := ended[len(ended)-1]
	isUnrecorded := !last.stored.Deleted && len(ended) < len(stored) // else the path was absent, or is unchanged since
	return restoreTarget{path: path, when: at}, isUnrecorded, audited.isOutdated(last.Time, ended)
}

// wishForStored returns the wish for a version in the store. A copy in another history is tried first.
func (c *chooser) wishForStored(v version) restoreTarget {
	w := restoreTarget{path: v.Path, when: v.Time}
	if w.want(v.storedState()); v.StoredAs == "" {
		if w.movedTo = c.placeAfterMoves(v); w.movedTo != "" {
			return w
		}
	}
	if v.kind == merkle.File {
		w.states, w.at = timeline{v.storedState()}, w.since // only this content is accepted
		w.candidates = slices.DeleteFunc(slices.Clone(c.versions[v.Path]), func(other version) bool {
			return other.stored != nil || other.Size != v.Size || !other.MTime.Equal(v.MTime)
		})
		w.narrow()
	}
	if v.stored.Stored {
		w.candidates = append(w.candidates, v)
	}
	return w
}

// placeAfterMoves returns the other path at which the folder has a version now, unchanged, or "".
func (c *chooser) placeAfterMoves(v version) string {
	for want := v.storedState(); v.stored.MovedTo != "" && want.matches(v); {
		later := c.store.byPath[v.stored.MovedTo]
		i := slices.IndexFunc(later, func(next version) bool { return next.Time.After(v.Time) })
		if i >= 0 {
			v = later[i]
			continue
		}
		if now, _ := c.past.of(v.stored.MovedTo).last(); now.matches(v) {
			return v.stored.MovedTo
		}
		break
	}
	return ""
}

// addStored adds the store's copy of the wanted content to a wish from the audit, whatever time the store has for it.
// same are the states of that file under all its names.
func (c *chooser) addStored(w *restoreTarget, same []ref) {
	if w.kind != merkle.File || slices.ContainsFunc(w.candidates, func(v version) bool { return v.stored != nil }) {
		return
	}
	for _, at := range same {
		for _, v := range slices.Backward(c.store.byPath[at.path]) {
			if v.stored.Stored && v.kind == merkle.File && v.storedState().content == w.content {
				w.candidates = append(w.candidates, v.as(w.path))
				return
			}
		}
	}
}
