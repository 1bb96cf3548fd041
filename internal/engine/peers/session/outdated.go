package session

import (
	"maps"
	"sync"

	"resonate/internal/folder/statefile"
	"resonate/internal/network/members"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file remembers the peers that were refused because their release is too old.
//
// A refused peer looks absent, but may still be running: together with other old peers it may go on granting locks, and
// it needs the deletions that it has missed. So a node stores each refusal on disk, and keeps it until a supported
// release sends a hello with the same key.

// OutdatedPeers has the refusals of the peers that were too old at their last hello. It is safe for concurrent use.
type OutdatedPeers struct {
	s *Manager

	mu       sync.Mutex
	refusals map[merkle.NodeID]string
}

// An OutdatedError refuses a peer whose release is too old. Both machines show the text, so it names the one to
// upgrade.
type OutdatedError struct {
	Name    string // the peer's label
	Program string // the path of its program, or ""
}

func (e *OutdatedError) Error() string {
	program := ""
	if e.Program != "" {
		program = " (" + e.Program + ")"
	}
	return e.Name + " runs a resonate that is too old" + program + ": upgrade resonate on that machine to " +
		syncproto.ReleaseName(syncproto.OldestRelease) + " or later, and restart it; until then, do not take over the locks"
}

// check refuses a peer that is too old, and records the outcome.
func (o *OutdatedPeers) check(p *Peer, h *syncproto.Hello) error {
	if p.IsStore || h.Release >= syncproto.OldestRelease {
		o.note(p.ID, "")
		return nil
	}
	err := &OutdatedError{Name: p.Label()}
	if login, ok := p.Link.(interface{ Program() string }); ok {
		err.Program = login.Program()
	}
	o.note(p.ID, err.Error())
	return err
}

// note saves the reason why a node was refused. An empty reason removes the node's record.
func (o *OutdatedPeers) note(id merkle.NodeID, refusal string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.refusals[id] == refusal {
		return
	}
	if o.refusals[id] = refusal; refusal == "" {
		delete(o.refusals, id)
	}
	var text []byte
	for _, id := range merkle.SortedNodes(o.refusals) {
		text = statefile.Outdated.AppendLine(text, id, o.refusals[id])
	}
	if err := statefile.Outdated.Write(o.s.folder.State, text); err != nil {
		o.s.log.Warn("cannot save which peers need an upgrade", "cause", err)
	}
}

// load reads the refusals of earlier runs. It ignores unknown lines.
func (o *OutdatedPeers) load() error {
	var node, refusal string
	return statefile.Outdated.Scan(o.s.folder.State, func() {
		if id, err := merkle.ParseNodeID(node); err == nil && refusal != "" {
			o.refusals[id] = refusal
		}
	}, &node, &refusal)
}

// Refusals returns the refusal of each peer that was too old at its last hello, unless it or this node was removed
// since.
func (o *OutdatedPeers) Refusals() map[merkle.NodeID]string {
	o.mu.Lock()
	refusals := maps.Clone(o.refusals)
	o.mu.Unlock()
	maps.DeleteFunc(refusals, func(id merkle.NodeID, _ string) bool { return o.s.Refuses(id) != nil })
	return refusals
}

// Members returns the names of the members among Refusals, in the order of their IDs.
func (o *OutdatedPeers) Members() (names []string) {
	for _, id := range merkle.SortedNodes(o.Refusals()) {
		if m, ok := o.s.cluster.Member(members.ID(id)); ok && o.s.cluster.Is(m.Key) {
			names = append(names, m.Label)
		}
	}
	return names
}

// WhyAbsent says in a few words why a member has no session.
func (o *OutdatedPeers) WhyAbsent(id merkle.NodeID) string {
	if o.Refusals()[id] != "" {
		return "not connected until resonate is upgraded there"
	}
	return "not connected"
}
