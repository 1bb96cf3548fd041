package members

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"slices"
	"sync"
	"time"
)

// A view is the state that one node derives from the statements of a set. It is immutable.
type view struct {
	self      Key
	kept      kept
	encoded   func() []byte // of kept
	digest    [sha256.Size]byte
	last      uint64              // the highest seq of this node's statements; a replacement has a higher one
	known     map[ID]Key          // reachable through any admissions
	reached   map[ID]Key          // reachable through valid admissions
	forgotten map[ID]*Statement   // the first statement that forgot each node
	admitted  map[ID]*Statement   // the first valid admission of each node
	profiles  map[ID]*Statement   // by signer
	names     map[ID]*Statement   // the winning rename of each node
	brought   map[ID]map[ID]bool  // for each forgotten node: the admissions that all its forgetters list
	admits    map[ID][]*Statement // by signer
	removals  map[ID][]*Statement // by the removed node
	claims    func() map[ID]Claim // the valid ones in the profiles and the grants
	arrivals  func() map[ID]JoinPoint
	guests    map[ID]guest
	gone      map[ID]*Statement    // the first statement that lists each node as gone
	ephemeral map[ID]time.Duration // see Member.Ephemeral
	codes     []Reusable           // also the expired ones
}

// derive computes the view of k for the node with key self.
func derive(self Key, k kept) *view {
	v := &view{
		self: self, kept: k, encoded: sync.OnceValue(k.encode),
		forgotten: make(map[ID]*Statement), admitted: make(map[ID]*Statement), profiles: make(map[ID]*Statement),
		names: make(map[ID]*Statement), brought: make(map[ID]map[ID]bool), admits: make(map[ID][]*Statement),
		removals: make(map[ID][]*Statement), gone: goneIn(k), ephemeral: make(map[ID]time.Duration),
	}
	v.claims, v.arrivals = sync.OnceValue(v.verifyClaims), sync.OnceValue(v.deriveArrivals)
	h := sha256.New()
	h.Write([]byte(setDomain))
	var renames, ofGuests []*Statement
	for _, s := range k.sorted() {
		h.Write(s.hash[:])
		if s.signer == self {
			v.last = max(v.last, s.seq)
		}
		switch s.kind {
		case kindAdmit:
			v.admits[s.by] = append(v.admits[s.by], s)
		case kindForget:
			v.forget(s)
		case kindRemoval:
			v.removals[s.whom] = append(v.removals[s.whom], s)
		case kindProfile:
			v.profiles[s.by] = s
		case kindRename:
			renames = append(renames, s)
		case kindGuest, kindEndGuest:
			ofGuests = append(ofGuests, s)
		}
	}
	v.digest = [sha256.Size]byte(h.Sum(nil))
	v.known = v.reach(func(*Statement) bool { return true })
	v.reached = v.reach(v.counts)
	for by := range v.reached {
		for _, s := range v.admits[by] {
			if old := v.admitted[s.whom]; v.counts(s) && (old == nil || s.before(old)) {
				v.admitted[s.whom] = s
			}
			if v.counts(s) && s.ephemeral > 0 {
				v.ephemeral[s.whom] = max(v.ephemeral[s.whom], s.absence())
			}
		}
	}
	for _, s := range renames { // v.forgotten is complete by now
		if old := v.names[s.whom]; old == nil || v.overridesName(s, old) {
			v.names[s.whom] = s
		}
	}
	v.guests = v.deriveGuests(ofGuests)
	for id, g := range v.guests {
		if g.grant.ephemeral > 0 {
			v.ephemeral[id] = g.grant.absence()
		}
	}
	v.codes = v.deriveCodes(ofGuests)
	return v
}

// forget applies a forget statement. If several forget the same node, only the admissions that all list stay valid.
func (v *view) forget(s *Statement) {
	brought := make(map[ID]bool, len(s.brought))
	before := v.brought[s.whom]
	for _, id := range s.brought {
		brought[id] = before == nil || before[id]
	}
	v.brought[s.whom] = brought
	if old := v.forgotten[s.whom]; old == nil || s.before(old) {
		v.forgotten[s.whom] = s
	}
}

// counts reports whether an admission by a reachable node is valid.
func (v *view) counts(s *Statement) bool {
	return v.forgotten[s.by] == nil && v.gone[s.by] == nil || v.brought[s.by][s.whom]
}

// reach returns the nodes that a chain of admissions leads to from this node's key.
func (v *view) reach(counts func(*Statement) bool) map[ID]Key {
	reached := map[ID]Key{v.self.ID(): v.self}
	for queue := []ID{v.self.ID()}; len(queue) > 0; queue = queue[1:] {
		for _, s := range v.admits[queue[0]] {
			if _, ok := reached[s.whom]; !ok && counts(s) {
				reached[s.whom] = s.key
				queue = append(queue, s.whom)
			}
		}
	}
	return reached
}

// before orders statements by their signers' clocks. The order is total.
func (s *Statement) before(other *Statement) bool {
	return cmp.Or(cmp.Compare(s.time, other.time), bytes.Compare(s.hash[:], other.hash[:])) < 0
}

// overridesName reports whether the rename s wins over other, which renames the same node. A rename by a member wins
// over one by a forgotten node, whose clock cannot be trusted.
func (v *view) overridesName(s, other *Statement) bool {
	if gone, otherGone := v.forgotten[s.by] != nil, v.forgotten[other.by] != nil; gone != otherGone {
		return otherGone
	}
	return cmp.Compare(s.time, other.time) > 0 || s.time == other.time && s.hash.less(other.hash)
}

func (v *view) isMember(id ID) bool {
	_, ok := v.reached[id]
	return ok && v.removal(id) == nil
}

// removal returns the statement that has removed a member or a guest, or nil.
func (v *view) removal(id ID) *Statement {
	return cmp.Or(v.forgotten[id], v.guests[id].end, v.gone[id])
}

// member describes a known node, or a guest.
func (v *view) member(id ID) Member {
	m := Member{ID: id, Key: v.known[id]}
	if s := v.admitted[id]; s != nil {
		m.Name, m.AdmittedBy, m.Since = s.name, s.by, timeOf(s)
	}
	if s := v.guests[id].grant; s != nil {
		m.Key, m.Guest, m.Name, m.AdmittedBy, m.Since = s.key, true, s.name, s.by, timeOf(s)
	}
	if s := v.profiles[id]; s != nil {
		m.Addresses, m.Witness, m.Portable, m.Store = slices.Clone(s.addresses), s.witness, s.carried, s.store
		m.Name, m.Disposable = cmp.Or(s.name, m.Name), s.disposable
	}
	if m.Ephemeral = v.ephemeral[id]; m.Ephemeral > 0 {
		m.Disposable = true
	}
	if s := v.names[id]; s != nil {
		m.Name = cmp.Or(s.name, m.Name)
	}
	if s := v.removal(id); s != nil {
		m.Forgotten, m.ForgottenBy, m.ForgottenAt = true, s.by, timeOf(s)
	}
	return m
}

func timeOf(s *Statement) time.Time { return time.UnixMicro(int64(s.time)) }
