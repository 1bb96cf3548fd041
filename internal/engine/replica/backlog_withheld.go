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

// withheldFiles finds out which contents cannot be fetched because the nodes that have them ignore them, and tries
// them again when there may be a source. See catalog/withheld.go.
type withheldFiles struct {
	bl     *backlog
	due    map[*incoming]bool // the peers are to be asked about these
	asking bool
}

// missed is called when a fetch has found no source. A supplier has usually replaced the version, and says so soon.
// A conflict copy may be this machine's own work, and is searched for here first.
func (w *withheldFiles) missed(in *incoming, searched bool) {
	_, isCopy := reconcile.ParseCopy(in.path)
	switch {
	case w.bl.paths.undoes(in), isCopy && !searched && !w.bl.catalog.IsWithheld(in.path):
	case !w.bl.hasSupplier(in) || in.tries >= fetcher.AnnouncerTries:
		w.due[in] = true
	}
}

// inquire asks all peers about the versions that are due. The store cannot be asked, and shows only what it has.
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
				if len(in.from)+len(in.holders) == announced[i] && slices.Contains(bl.at(in.path).incoming, in) {
					w.decide(in, sources[i])
				}
			}
		})
	})
}

func (w *withheldFiles) askable() (peers []*peer) {
	for _, id := range merkle.SortedNodes(w.bl.peers) {
		if p := w.bl.peers[id]; !p.IsStore {
			peers = append(peers, p)
		}
	}
	return peers
}

// decide continues with a version about which all peers have answered.
func (w *withheldFiles) decide(in *incoming, found replication.Sources) {
	bl := w.bl
	for _, p := range found.Serving {
		w.addHolder(in, p)
	}
	inStore := slices.ContainsFunc(in.from, func(p *peer) bool { return p.IsStore && bl.isConnected(p) })
	stillWithheld := in.own && bl.catalog.IsWithheld(in.path) // whoever has said so may be away
	if len(found.Serving) == 0 && (found.Withheld || stillWithheld) && !inStore && !w.hasJournal(in.path) {
		in.withheld = true
		in.endPause()
		bl.resume(in.path)
	}
	bl.unavailable.pause(in, found)
}

// yieldsTo reports whether in conflicts with a withheld version, and replaces that. Only the node that withholds it
// has the content for a conflict copy.
func (w *withheldFiles) yieldsTo(in *incoming) bool {
	if !w.bl.catalog.IsWithheld(in.path) || in.withheld || !in.theirs.Live() {
		return false
	}
	mine := w.bl.tree.Get(in.path)
	return reconcile.Concurrent(mine, in.theirs) && !merkle.SameContent(mine, in.theirs)
}

// hasJournal reports whether a path is a database with a journal on this disk. Its version goes on waiting: else the
// deletion of the journal would follow, and take commits from the copy here.
func (w *withheldFiles) hasJournal(path string) bool {
	return slices.ContainsFunc(appfiles.Journals(path), func(journal string) bool {
		return w.bl.catalog.LastDisk(journal).Kind != 0 && w.bl.IsDatabase(path)
	})
}

// needsData reports whether in deletes data of a git repository, while other changes of its author there are withheld.
// These may have replaced that data.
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

// addHolder has a version fetched at once from a peer that has not announced it, and may have its content.
func (w *withheldFiles) addHolder(in *incoming, p *peer) {
	if !slices.Contains(in.holders, p) && !slices.Contains(in.suppliers(), p) {
		in.holders, in.withheld = append(in.holders, p), false
		in.want.SupplierAdded()
		in.endPause()
		w.bl.resume(in.path)
	}
}

// retry fetches a withheld file from a peer that may have it.
func (w *withheldFiles) retry(path string, p *peer) {
	bl := w.bl
	ignored := bl.catalog.Ignores(path, false) && !bl.rules.Unindexed(path, false)
	isOrphan := !bl.wanted(path) && !bl.at(dirOf(path)).is(inbound)
	if ignored || bl.catalog.LeavesOut(path, false) || isOrphan { // it is fetched like any other when that ends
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

// retryAll is retry for all withheld files, when a session begins.
func (w *withheldFiles) retryAll(p *peer) {
	for path := range w.bl.catalog.Withheld() {
		w.retry(path, p)
	}
}
