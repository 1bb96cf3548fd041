package replication

import (
	"context"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/pathview"
	"resonate/merkle"
	"resonate/syncproto"
)

// A node that cannot get a content asks its peers about it. If one withholds the file, because it ignores it, and none
// serves it, the node stops waiting (catalog/withheld.go). In neither case does it have to poll: each peer remembers
// the question for the rest of the session, and announces the file when it can serve it.

// wantedFiles remembers the files that peers have asked for and that this node could not serve, so that it can announce
// them once it can.
type wantedFiles struct {
	wanted   map[*session.Peer]map[string]bool // the synced or incoming files that each peer has asked for in vain
	changed  []string                          // the wanted files whose records have changed
	newRules bool
	// attempts has, by path, the failed downloads of this lazy node: see forward.go.
	attempts map[string]attempt

	replaced   map[string]bool // the wanted files that an unsent local change has replaced
	nextReview time.Time       // when reviewReplaced next checks replaced
}

// answerWanted tells a peer that cannot get some files whether this node can serve each, or why not. It remembers those
// that it may be able to serve later, to announce them then.
func (t *Tracker) answerWanted(p *session.Peer, q *syncproto.EntryQuery) {
	a := &syncproto.CopyAnswer{ID: q.ID, Exact: true}
	for _, path := range q.Paths {
		file := t.describe(path)
		if file.Why == syncproto.LackIgnored && t.catalog.Withholds(path) {
			file.Why = syncproto.LackWithheld
		}
		if file.Why == syncproto.LackNotDownloaded && !t.mayDownloadFor(p, path) {
			file.Why = syncproto.LackMissing
		}
		a.Entries = append(a.Entries, file)
		// The question need not be remembered if no version is on its way, and this node can supply the file or has
		// none in its tree. hasContent is true in both cases.
		if hasContent(file.Why) && !t.host.Paths().Flags(path).Any(pathview.Incoming) {
			continue
		}
		if t.wanted[p] == nil {
			t.wanted[p] = make(map[string]bool)
		}
		if t.wanted[p][path] = true; file.Why == syncproto.LackChanged {
			t.replaced[path] = true
		}
	}
	t.sessions.Send(p, a)
}

// RecordChanged notes that this node may be able to serve a path now.
func (w *wantedFiles) RecordChanged(path string) {
	delete(w.attempts, path)
	for _, paths := range w.wanted {
		if paths[path] {
			w.changed = append(w.changed, path)
			return
		}
	}
}

// RulesChanged notes that the ignore rules have changed, so that this node may now be able to serve any file that a
// peer has asked for in vain.
func (w *wantedFiles) RulesChanged() { w.newRules = true }

// reviewReplaced finds the files that a peer could not get because of an unsent local change, and whose change has been
// undone since. It has to poll, because an undo need not change the record. It takes at most a hundredth of the loop's
// time.
func (t *Tracker) reviewReplaced(now time.Time) {
	if len(t.replaced) == 0 || now.Before(t.nextReview) {
		return
	}
	begun := time.Now()
	for path := range t.replaced {
		if t.Lack(path, t.tree.Get(path)) != syncproto.LackChanged {
			delete(t.replaced, path)
			t.changed = append(t.changed, path)
		}
	}
	t.nextReview = now.Add(100 * time.Since(begun))
}

// announceWanted announces to each peer the files that it has asked for in vain, and that this node can serve by now.
func (t *Tracker) announceWanted() {
	for p, paths := range t.wanted {
		review := func(path string) {
			e := t.tree.Get(path)
			if !paths[path] || !hasContent(t.Lack(path, e)) {
				return
			}
			if !t.host.Paths().Flags(path).Any(pathview.Incoming) {
				delete(paths, path)
			}
			if e != nil {
				t.sessions.Reannounce(p, path, false)
			}
		}
		for _, path := range t.changed {
			review(path)
		}
		if t.newRules {
			for path := range paths {
				review(path)
			}
		}
	}
	t.changed, t.newRules = nil, false
}

// Sources sorts the peers that were asked about a file by whether they can serve its content.
type Sources struct {
	Serving []*session.Peer
	// Withheld is true if a peer that does not serve the file refuses to because it ignores it, or knows that a further
	// node does.
	Withheld  bool
	Differing []*session.Peer // they have another version in their trees, or none
	Lazy      []*session.Peer // they have not downloaded it, and try to if they are asked again
}

// FindSources asks peers about files. It fails unless all of them answer. The loop must not call it.
func (t *Tracker) FindSources(ctx context.Context, peers []*session.Peer, files []File) ([]Sources, error) {
	var all []Sources
	for _, some := range perQuery(files) {
		found, paths := make([]Sources, len(some)), make([]string, len(some))
		for i, f := range some {
			paths[i] = f.Path
		}
		for _, p := range peers {
			limited, cancel := context.WithTimeoutCause(ctx, proofTime, errSilent)
			a, err := t.ask(limited, p, func(id uint64) syncproto.Message {
				return &syncproto.EntryQuery{ID: id, Paths: paths, Wanted: true}
			})
			if cancel(); err != nil {
				return nil, err
			}
			for i, file := range a.Entries[:min(len(a.Entries), len(some))] {
				found[i].add(p, file, some[i].Entry)
			}
		}
		all = append(all, found...)
	}
	return all, nil
}

// add adds what a peer has said about the path of e.
func (s *Sources) add(p *session.Peer, file syncproto.Queried, e *merkle.Entry) {
	switch {
	case file.Attributes != e.ContentHash():
		s.Differing = append(s.Differing, p)
	case file.Why == syncproto.LackNotDownloaded:
		s.Lazy = append(s.Lazy, p)
	case hasContent(file.Why):
		s.Serving = append(s.Serving, p)
	case file.Why == syncproto.LackWithheld:
		s.Withheld = true
	}
}
