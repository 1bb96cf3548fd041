package history

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"resonate/merkle"
)

// A versionQuery is what the reachable histories keep of the files at and below a path. Close it after use.
type versionQuery struct {
	top     string
	only    pathSet // the paths at or below top that it concerns
	peers   []Peer  // without the store
	store   storeHistory
	ignored func(path string, isDir bool) bool
	unasked []string // a sentence for each history that could not be asked, or not for all
	older   []string // and for each that has versions from before this machine came
	clients []*client

	// Set by fill.
	renames  *renames
	versions []version            // that are stored at and below the paths, and the directories above them
	renamed  map[string][]version // by covered path: those that are stored under other names, the newest first
}

// newSurvey begins a survey of all at and below top.
func (r *Restorer) newSurvey(ctx context.Context, top string, peers []Peer) *versionQuery {
	s := &versionQuery{top: top, only: pathSetOf(top), peers: peers, ignored: r.Folder.Rules.Ignored}
	if i := slices.IndexFunc(peers, func(p Peer) bool { return p.Store != nil }); i >= 0 {
		s.unasked = withNote(nil, s.store.open(ctx, peers[i], s.ignored))
		s.peers = slices.Concat(peers[:i], peers[i+1:])
	}
	return s
}

// fill asks peers, and this node's history. It waits up to maxWait for changes under a file's other names. If the
// audit cannot be read, that is an error only if it is needed: else renames are not followed.
func (r *Restorer) fill(ctx context.Context, s *versionQuery, maxWait time.Duration, needsAudit bool) error {
	s.renames = newRenames(new(replayedLog))
	if needsAudit || !s.only[""] { // nothing is stored outside the whole folder
		err := r.readRenames(s)
		if err != nil && needsAudit {
			return err
		}
		if err != nil {
			r.Log.Warn("cannot read the audit log: versions under other names are not listed", "cause", err)
		}
	}
	states, outside := s.otherNames()
	if len(outside) > 0 && maxWait > 0 { // an editor deletes its backup last, and no peer keeps it before that arrives
		if _, err := r.Host.Settle(ctx, outside.top(), maxWait); err != nil {
			return err
		}
		if s.anyCurrent(states) && r.readRenames(s) == nil {
			states, outside = s.otherNames()
		}
	}
	var err error
	if s.versions, err = r.ask(ctx, s, s.only); err != nil {
		return err
	}
	more, err := r.ask(ctx, s, outside)
	more = slices.DeleteFunc(more, func(v version) bool { return s.covers(v.Path) })
	s.addRenamed(slices.Concat(s.versions, more), states)
	s.addRenamedInStore()
	return err
}

func (r *Restorer) readRenames(s *versionQuery) error {
	e, err := openExcerpt(r.Host, s.store.withTargets(s.only))
	if err != nil {
		return err
	}
	found, err := e.renames()
	if err == nil {
		s.renames = found
	}
	return err
}

func (s *versionQuery) covers(path string) bool { return s.only.covers(path) }

// An otherName is a state of another path that is a version of a covered path.
type otherName struct {
	state ref
	of    string
}

// otherNames returns those of all covered paths. outside has the paths of their states that are not covered.
func (s *versionQuery) otherNames() (states []otherName, outside pathSet) {
	outside = make(pathSet)
	for _, root := range s.only.roots() {
		top, _ := s.renames.find(root)
		top.walk(root, func(path string, _ *node) {
			for _, at := range s.renames.elsewhere(path) {
				if states = append(states, otherName{at, path}); !s.covers(at.path) {
					outside[at.path] = true
				}
			}
		})
	}
	return states, outside
}

// anyCurrent reports whether one of states is not covered and has not ended, so that a change of it may be unpublished.
func (s *versionQuery) anyCurrent(states []otherName) bool {
	return slices.ContainsFunc(states, func(o otherName) bool {
		if s.covers(o.state.path) {
			return false
		}
		_, ended := s.renames.next(o.state)
		return !ended
	})
}

// addRenamed adds each stored version that is one of states to the paths of which it is a version.
func (s *versionQuery) addRenamed(stored []version, states []otherName) {
	s.renamed = make(map[string][]version)
	if len(states) == 0 {
		return
	}
	paths := make(map[ref][]string) // only of the stored states: the audit may have millions of others
	for _, v := range stored {
		paths[s.renames.stateOfVersion(v)] = nil
	}
	for _, o := range states {
		if list, isStored := paths[o.state]; isStored {
			paths[o.state] = append(list, o.of)
		}
	}
	for _, v := range stored {
		v.StoredAs, v.state = v.Path, s.renames.stateOfVersion(v)
		for _, path := range paths[v.state] {
			if v.Path = path; !s.ignored(path, v.kind == merkle.Dir) {
				s.renamed[path] = append(s.renamed[path], v)
			}
		}
	}
	for _, list := range s.renamed {
		slices.SortStableFunc(list, byPathAndAge)
	}
}

// listed returns the files and links for a user: by path, the newest first of each. A version that is stored at a
// covered path appears only under that name.
func (s *versionQuery) listed() []version {
	out := slices.Clone(s.versions)
	for path, list := range s.renamed {
		strict, related := *s.renames, make(refSet)
		strict.byName = true
		for _, at := range strict.elsewhere(path) {
			related.add(at)
		}
		for _, v := range list {
			if !s.covers(v.StoredAs) && (v.stored != nil || related.has(v.state)) {
				out = append(out, v)
			}
		}
	}
	slices.SortStableFunc(out, byPathAndAge)
	return slices.DeleteFunc(out, func(v version) bool { return v.kind == merkle.Dir })
}

// ask returns the versions that this node, the peers and the store have at and below some paths.
func (r *Restorer) ask(ctx context.Context, s *versionQuery, paths pathSet) ([]version, error) {
	if len(paths) == 0 {
		return nil, nil
	}
	var remote []version
	var asking sync.WaitGroup
	asking.Go(func() { remote, _ = s.askPeers(ctx, listing{paths: paths}) })
	local, err := r.local(paths)
	asking.Wait()
	return slices.Concat(local, remote, s.store.list(paths)), err
}

// askPeers asks all peers at the same time, each on a new stream. A peer that fails is no error. cut is as in a window.
func (s *versionQuery) askPeers(ctx context.Context, l listing) (versions []version, cut time.Time) {
	answers := make([]answer, len(s.peers))
	var asking sync.WaitGroup
	for i, peer := range s.peers {
		asking.Go(func() { answers[i] = askPeer(ctx, peer, l) })
	}
	asking.Wait()
	for _, a := range answers {
		if a.client != nil && l.last > 0 { // nothing is fetched from this list
			a.client.close()
		} else if a.client != nil {
			s.clients = append(s.clients, a.client)
		}
		s.unasked = withNote(s.unasked, a.incomplete)
		if a.client != nil && a.client.hasOlder {
			const hint = " keeps versions from before this machine joined, which can be restored only there"
			s.older = withNote(s.older, a.client.peer.Name+hint)
		}
		versions, cut = append(versions, a.versions...), later(cut, a.cut)
	}
	// A peer must not write to what is ignored or private here.
	return slices.DeleteFunc(versions, func(v version) bool { return s.ignored(v.Path, v.kind == merkle.Dir) }), cut
}

// withNote adds a note to others, unless it is empty or among them.
func withNote(notes []string, note string) []string {
	if note == "" || slices.Contains(notes, note) {
		return notes
	}
	return append(notes, note)
}

// gaps returns control.AllHistory.Unasked.
func (s *versionQuery) gaps() []string { return slices.Concat(s.unasked, s.older) }

// An answer is a peer's list.
type answer struct {
	client     *client // may be nil
	versions   []version
	cut        time.Time
	incomplete string // unless it is empty: why versions may be missing
}

func askPeer(ctx context.Context, peer Peer, l listing) (a answer) {
	if peer.Open == nil {
		return answer{incomplete: peer.Name + " is not connected"}
	}
	var err error
	if a.client, err = dial(ctx, peer); err == nil {
		a.versions, a.cut, err = a.client.list(l)
	}
	switch {
	case err != nil:
		a.incomplete = fmt.Sprintf("%s has not listed its history: %v", peer.Name, err)
	case peer.Behind:
		a.incomplete = peer.Name + " has not received all changes made here yet"
	}
	return a
}

// closePeers ends the streams, after which the peers' versions cannot be fetched.
func (s *versionQuery) closePeers() {
	for _, c := range s.clients {
		c.close()
	}
	s.clients = nil
}

func (s *versionQuery) close() {
	s.store.close()
	s.closePeers()
}
