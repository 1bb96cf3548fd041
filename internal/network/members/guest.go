package members

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// A guest may read the folder. A member admits it with a grant, which makes no node known. So no member keeps a
// statement that a guest has signed. An earlier release relays grants unread, and refuses the guest like any stranger.
//
// Any member can end a grant, and that is permanent. A grant by a forgotten node is valid on the same terms as an
// admission. A grant means nothing for a key that a member has admitted, so it cannot demote a member. Admit therefore
// refuses a guest's key.

// ErrGuest is wrapped by the error for something that this node cannot do, because it is a guest.
var ErrGuest = errors.New("this folder is shared with you read-only")

// A guest is the statements that decide about one guest.
type guest struct {
	grant *Statement // the first valid one; else the first
	end   *Statement // what has removed it or voided its grant; nil: it may read
}

// deriveGuests returns the guests, given all grants and ends. It needs the members.
func (v *view) deriveGuests(list []*Statement) map[ID]guest {
	slices.SortStableFunc(list, func(a, b *Statement) int { return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.time, b.time)) })
	guests := make(map[ID]guest)
	for _, s := range list {
		g, granted := guests[s.whom]
		_, reached := v.reached[s.by]
		switch {
		case v.admitted[s.whom] != nil, s.whom == s.by:
		case s.kind == kindEndGuest:
			if granted {
				guests[s.whom] = guest{g.grant, cmp.Or(g.end, s)}
			}
		case granted && g.end == nil:
		case reached && v.counts(s):
			guests[s.whom] = guest{grant: s}
		case !granted && v.forgotten[s.by] != nil:
			guests[s.whom] = guest{s, v.forgotten[s.by]}
		}
	}
	return guests
}

func (v *view) isGuest(id ID) bool { return v.guests[id].grant != nil }

// guestList returns the guests except this node, also the removed ones, in order of admission.
func (v *view) guestList() (list []Member) {
	for id := range v.guests {
		if id != v.self.ID() {
			list = append(list, v.member(id))
		}
	}
	slices.SortFunc(list, byAdmission)
	return list
}

// IsGuest reports whether a node is a guest, or was one until it was removed. That may be this node.
func (s *Set) IsGuest(id ID) bool { return s.current.Load().isGuest(id) }

// Guests returns the guests, also the removed ones (see Member.Forgotten), in order of admission. A guest has none.
func (s *Set) Guests() []Member {
	v := s.current.Load()
	if v.isGuest(v.self.ID()) {
		return nil
	}
	list := v.guestList()
	for i, g := range list {
		list[i].Label = s.labelsOf(v)[g.ID]
	}
	return list
}

// EncodeFor is Encode for one node. A guest gets no statement about another guest, or about a reusable code.
func (s *Set) EncodeFor(id ID) []byte {
	v := s.current.Load()
	shown := maps.Clone(v.kept)
	maps.DeleteFunc(shown, func(_ slot, st *Statement) bool {
		return v.isGuest(id) && (st.kind == kindGuest || st.kind == kindEndGuest) && st.whom != id
	})
	return shown.encode()
}

// AdmitGuest lets the node with the given key read the folder, and reports whether the set changed. proof is the result
// of that node's Proof, and machineName is the name of its machine. Both may be empty. The guest is removed after
// an absence, unless that is 0.
func (s *Set) AdmitGuest(absence time.Duration, arrival JoinPoint, key Key, name string, proof []byte, machineName string, now time.Time) (changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	v, id := s.current.Load(), key.ID()
	switch {
	case v.isGuest(id) && v.removal(id) == nil:
		return false, nil
	case v.isMember(id):
		return false, fmt.Errorf("admit node %s as a guest: it is a member: remove it first", id)
	}
	if err := v.mayAdmit(key); err != nil {
		return false, err
	}
	a := statementBody{key: key, name: name, arrival: arrival, ephemeral: millis(absence)}
	if len(proof) == proofSize {
		a.claim = claimFields{string(proof), FitName(machineName)}
	}
	return s.addStatement(kindGuest, a, now)
}
