package replica

import (
	"maps"
	"slices"

	"resonate/internal/engine/peers/fetcher"
	"resonate/internal/engine/peers/replication"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// A node never sends a file that it ignores. If it began to ignore a file after publishing it, the peers would wait for
// the content forever. Such a file is called withheld: its version enters the tree without the content
// (catalog/withheld.go).
//
// This file detects withheld files, by asking all peers after a failed fetch, and fetches them again when a new source
// appears. It is stage 2 of the procedure in backlog_sources.go.

// withheldFiles asks the peers why a content cannot be fetched. At most one round of questions is pending at a time.
type withheldFiles struct {
	bl *backlog
	// due has the versions for which all peers are to be asked next whether they have the content.
	due    map[*incoming]bool
	asking bool
}

// missed is called when a fetch or, if searched is set, a search for the version has found no source. It schedules
// asking all peers whether they have the content. While a supplier is connected, the first failures do not count,
// because it has usually replaced the version and is about to say so. A conflict copy may be this machine's own work,
// so it is searched for first.
func (w *withheldFiles) missed(in *incoming, searched bool) {
	_, isCopy := reconcile.ParseCopy(in.path)
	switch {
	case w.bl.paths.undoes(in), isCopy && !searched && !w.bl.catalog.IsWithheld(in.path):
	case !w.bl.hasSupplier(in) || in.tries >= fetcher.AnnouncerTries:
		w.due[in] = true
	}
}

// inquire asks all peers, in the background, whether they have the contents that could not be fetched, and passes the
// answers to decide.
func (w *withheldFiles) inquire() {
	if w.asking || len(w.due) == 0 {
		return
	}
	bl, peers := w.bl, w.askable()
	versions := slices.Collect(maps.Keys(w.due))
	clear(w.due)
	files, announced := make([]replication.File, len(versions)), make([]int, len(versions))
	for i, in := range versions {
		files[i], announced[i] = replication.File{Path: in.path, Entry: in.theirs}, len(in.from)+len(in.holders)
	}
	w.asking = true
	bl.loop.Go(func() {
		sources, err := bl.replication.FindSources(bl.ctx, peers, files)
		bl.loop.Post(func() {
			if w.asking = false; err != nil || !slices.Equal(peers, w.askable()) {
				return // the next failure asks again
			}
			for i, in := range versions {
				// The answers are out of date if the version has got another announcer or holder meanwhile.
				if len(in.from)+len(in.holders) == announced[i] && slices.Contains(bl.at(in.path).incoming, in) {
					w.decide(in, sources[i])
				}
			}
		})
	})
}

// askable returns the connected peers in a fixed order, without the store, which cannot answer questions.
func (w *withheldFiles) askable() (peers []*peer) {
	for _, id := range merkle.SortedNodes(w.bl.peers) {
		if p := w.bl.peers[id]; !p.IsStore {
			peers = append(peers, p)
		}
	}
	return peers
}

// decide acts on the peers' answers about the version. It fetches from the peers that serve the content. If there are
// none, and some node ignores the file, it marks the version as withheld, so that it is applied without its content.
func (w *withheldFiles) decide(in *incoming, found replication.Sources) {
	bl := w.bl
	for _, p := range found.Serving {
		w.addHolder(in, p)
	}
	inStore := slices.ContainsFunc(in.from, func(p *peer) bool { return p.IsStore && bl.isConnected(p) })
	// A file that was withheld stays so, because the node that ignores it may be offline now.
	stillWithheld := in.own && bl.catalog.IsWithheld(in.path)
	if len(found.Serving) == 0 && (found.Withheld || stillWithheld) && !inStore && !w.hasJournal(in.path) {
		in.withheld = true
		in.endPause()
		bl.resume(in.path)
	}
	bl.unavailable.pause(in, found)
}

// yieldsTo reports whether the synced version of the path conflicts with the incoming version, and is withheld: the
// nodes with its content ignore the path. If so, the incoming version replaces it without a conflict copy, because only
// the withholding node has the content for one.
func (w *withheldFiles) yieldsTo(in *incoming) bool {
	if !w.bl.catalog.IsWithheld(in.path) || in.withheld || !in.theirs.Live() {
		return false
	}
	mine := w.bl.tree.Get(in.path)
	return reconcile.Concurrent(mine, in.theirs) && !merkle.SameContent(mine, in.theirs)
}

// hasJournal reports whether path is a database that has a journal on this disk. Its version must keep waiting for the
// content. If it were applied as withheld, the deletion of the journal would follow, and the local database would lose
// the commits in it.
func (w *withheldFiles) hasJournal(path string) bool {
	return slices.ContainsFunc(appfiles.Journals(path), func(journal string) bool {
		return w.bl.catalog.LastDisk(journal).Kind != 0 && w.bl.IsDatabase(path)
	})
}

// needsData reports whether the version deletes data of a git repository in which other changes by the same author are
// withheld: no peer sends them, because it ignores them. Those files may be what replaces that data, as a pack replaces
// loose objects, so the local copy is still needed.
func (w *withheldFiles) needsData(in *incoming) bool {
	bl := w.bl
	if len(bl.catalog.Withheld()) == 0 || in.theirs.Live() || bl.o.Mode != Both {
		return false
	}
	u, role := appfiles.InRepository(in.path)
	inUnit := folder.Below(u.Root)
	return u.Kind == appfiles.Git && role == appfiles.Data && anyKey(bl.catalog.Withheld(), func(path string) bool {
		if !inUnit(path) {
			return false
		}
		_, role := appfiles.InRepository(path)
		return role != appfiles.Other && bl.tree.Get(path).Version.Author == in.theirs.Version.Author
	})
}

// addHolder adds p as a possible source of the version, and retries the version at once. It does nothing if p is a
// source already.
func (w *withheldFiles) addHolder(in *incoming, p *peer) {
	if !slices.Contains(in.holders, p) && !slices.Contains(in.suppliers(), p) {
		in.holders, in.withheld = append(in.holders, p), false
		in.want.SupplierAdded()
		in.endPause()
		w.bl.resume(in.path)
	}
}

// retry tries to fetch from p a file that was withheld, because the nodes that had it ignored it. If the file does not
// belong on this disk, retry only forgets that it was withheld, and the file is fetched in the usual way once it is
// wanted.
func (w *withheldFiles) retry(path string, p *peer) {
	bl := w.bl
	ignored := bl.catalog.Ignores(path, false) && !bl.rules.Unindexed(path, false)
	isOrphan := !bl.wanted(path) && !bl.at(dirOf(path)).is(inbound)
	// The file is not wanted on this disk at present.
	if ignored || bl.catalog.LeavesOut(path, false) || isOrphan {
		bl.catalog.SetWithheld(path, false)
		bl.markChanged(path)
		return
	}
	if !bl.at(path).is(inbound) {
		bl.enqueue(bl.syncedVersion(path))
	}
	if in := bl.at(path).first(); in.own {
		w.addHolder(in, p)
	}
}

// retryAll asks p, which has just connected, for all files that no peer has sent because those that had them ignored
// them.
func (w *withheldFiles) retryAll(p *peer) {
	for path := range w.bl.catalog.Withheld() {
		w.retry(path, p)
	}
}
