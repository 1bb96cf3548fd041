package members

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Admit is AdmitFrom for a node that may read as much of the past as this one.
func (s *Set) Admit(key Key, name string, now time.Time) (changed bool, err error) {
	return s.AdmitFrom(JoinPoint{}, key, name, now)
}

// AdmitFrom makes the node with the given key a member. name is its current name, and may be empty. It reports whether
// the set changed, which it does not if this node has admitted that one before. It refuses a forgotten node with
// ErrForgotten.
func (s *Set) AdmitFrom(arrival JoinPoint, key Key, name string, now time.Time) (changed bool, err error) {
	return s.AdmitEphemeral(0, arrival, key, name, now)
}

// AdmitEphemeral is AdmitFrom for a node that is forgotten after an absence, unless that is 0.
func (s *Set) AdmitEphemeral(absence time.Duration, arrival JoinPoint, key Key, name string, now time.Time) (changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := s.current.Load()
	id := key.ID()
	if v.removal(id) == nil && slices.ContainsFunc(v.admits[v.self.ID()], func(st *Statement) bool { return st.whom == id }) {
		return false, nil
	}
	if err := v.mayAdmit(key); err != nil {
		return false, err
	}
	return s.addStatement(kindAdmit, statementBody{key: key, name: name, arrival: arrival, ephemeral: millis(absence)}, now)
}

// mayAdmit returns why this node cannot admit a key, as a member or as a guest; or nil.
func (v *view) mayAdmit(key Key) error {
	switch id := key.ID(); {
	case key == v.self:
		return fmt.Errorf("admit node %s: a node cannot join itself: join from another folder", id)
	case v.removal(id) != nil:
		return fmt.Errorf("admit node %s: %w by node %s: its key is no longer valid: invite that folder again",
			id, ErrForgotten, v.removal(id).by)
	case v.isGuest(v.self.ID()):
		return fmt.Errorf("admit node %s: %w", id, ErrGuest)
	case v.isGuest(id):
		return fmt.Errorf("admit node %s: it is a guest: to make it a member, remove it, and invite it again", id)
	case len(v.broughtBy(v.self.ID())) >= maxAdmits:
		return fmt.Errorf("admit node %s: this node has already admitted %d nodes: forget unused ones, or invite from another member", id, maxAdmits)
	}
	return nil
}

// Forget permanently removes a known node or a guest, and fails with ErrUnknown for any other. It reports whether the
// set changed, which it does not if the node is already forgotten. The nodes that it admitted, as far as this node
// knows, stay. Forgetting the own node means leaving the cluster; the other nodes' statements are kept, so that they
// can be notified.
func (s *Set) Forget(id ID, now time.Time) (changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := s.current.Load()
	if v.removal(id) != nil {
		return false, nil
	}
	if v.isGuest(id) && id != v.self.ID() {
		return s.addStatement(kindEndGuest, statementBody{whom: id}, now)
	}
	if _, ok := v.known[id]; !ok {
		return false, fmt.Errorf("forget node %s: %w", id, ErrUnknown)
	}
	return s.addStatement(kindForget, statementBody{whom: id, brought: v.broughtBy(id)}, now)
}

// broughtBy returns the nodes admitted by id, which is not forgotten, as far as some membership depends on those
// admissions. If there are more than a statement can list, it returns the earliest.
func (v *view) broughtBy(id ID) []ID {
	if _, ok := v.reached[id]; !ok {
		return nil // its own admission is not valid
	}
	admits := slices.DeleteFunc(slices.Clone(v.admits[id]), func(st *Statement) bool { return v.leadsNowhere(st) })
	slices.SortFunc(admits, func(a, b *Statement) int {
		return cmp.Or(cmp.Compare(a.seq, b.seq), slices.Compare(a.hash[:], b.hash[:]))
	})
	var ids []ID
	for _, st := range admits[:min(len(admits), maxAdmits)] {
		ids = append(ids, st.whom)
	}
	for _, guest := range v.guestList() { // after the members, which matter more
		if len(ids) < maxAdmits && guest.AdmittedBy == id && !guest.Forgotten {
			ids = append(ids, guest.ID)
		}
	}
	return ids
}

// leadsNowhere reports whether no membership depends on an admission: the admitted node is forgotten, and had admitted
// nobody except its own inviter, as every joining node does.
func (v *view) leadsNowhere(admission *Statement) bool {
	if v.forgotten[admission.whom] == nil {
		return false
	}
	for id, brought := range v.brought[admission.whom] {
		if brought && id != admission.by {
			return false
		}
	}
	return true
}

// Rename gives a member, or this node, a cluster-wide name. That overrides the node's own name until the next rename;
// an empty name removes the override. Rename reports whether the set changed. It fails with ErrUnknown for a node that
// is not a member.
func (s *Set) Rename(id ID, name string, now time.Time) (changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := s.current.Load()
	if !v.isMember(id) {
		return false, fmt.Errorf("rename node %s: %w", id, ErrUnknown)
	}
	old := v.names[id]
	switch {
	case old == nil && name == "", old != nil && old.name == name:
		return false, nil
	case old == nil || v.forgotten[old.by] != nil: // any new name takes precedence
	case old.time >= maxNumber:
		return false, fmt.Errorf("rename node %s: node %s has given it a name that cannot be replaced: forget that node first", id, old.by)
	default: // a rename must beat the one that it has seen, whatever the clocks say
		if next := timeOf(old).Add(time.Microsecond); now.Before(next) {
			now = next
		}
	}
	return s.addStatement(kindRename, statementBody{whom: id, name: name}, now)
}

// Profile states this node's name, the addresses (HOST:PORT) at which it can be dialed, if any, and whether it is a
// witness, which has no folder. It reports whether the set changed.
func (s *Set) Profile(name string, addresses []string, witness bool, now time.Time) (changed bool, err error) {
	return s.profile(statementBody{name: name, addresses: addresses, witness: witness}, now)
}

// CarriedProfile is Profile for a folder on a removable disk, which has no address.
func (s *Set) CarriedProfile(name string, now time.Time) (changed bool, err error) {
	return s.profile(statementBody{name: name, carried: true}, now)
}

// StoreProfile is Profile for an encrypted store. Only a holder of its recovery phrase can sign it.
func (s *Set) StoreProfile(name string, now time.Time) (changed bool, err error) {
	return s.profile(statementBody{name: name, store: true}, now)
}

// MakeDisposable adds to this node's profile, and to all its later ones, that it may be thrown away.
func (s *Set) MakeDisposable(now time.Time) (changed bool, err error) {
	var a statementBody
	if v := s.current.Load(); v.profiles[v.self.ID()] != nil {
		a = v.profiles[v.self.ID()].statementBody
	}
	a.disposable = true
	return s.profile(a, now)
}

func (s *Set) profile(a statementBody, now time.Time) (changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := s.current.Load()
	old := v.profiles[v.self.ID()]
	if old != nil {
		a.disposable, a.inherited = a.disposable || old.disposable, old.inherited
	}
	if old != nil && slices.Equal(appendAbout(nil, kindProfile, old.statementBody), appendAbout(nil, kindProfile, a)) {
		return false, nil
	}
	return s.addStatement(kindProfile, a, now)
}

// addStatement signs a statement and adds it to the set, which always changes unless there is an error. The caller
// holds mu.
//
// The statement's number is above all that this node is known to have used. It is also at least the time in
// microseconds, which puts it above numbers that a restored backup lacks.
func (s *Set) addStatement(k kind, a statementBody, now time.Time) (changed bool, err error) {
	v := s.current.Load()
	if f := v.removal(v.self.ID()); f != nil {
		return false, fmt.Errorf("this node is %w by node %s, and is no longer a member: to join again, run on another machine: resonate invite", ErrForgotten, f.by)
	}
	clock := uint64(max(1, now.UnixMicro()))
	if v.last >= maxNumber || clock > maxNumber {
		return false, errors.New("this node has used up its membership statement numbers: restart it with -fresh")
	}
	st, err := newStatement(s.private, k, max(v.last+1, clock), clock, a)
	if err != nil {
		return false, err
	}
	all, err := v.take([]*Statement{st})
	if err != nil {
		return false, err
	}
	return s.set(all), nil
}
