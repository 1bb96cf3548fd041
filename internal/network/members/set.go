package members

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// A Set is a node's knowledge of the members of its cluster, including itself. It is safe for concurrent use, and reads
// never wait for writes. Create one with New or File.Load.
type Set struct {
	private ed25519.PrivateKey
	current atomic.Pointer[view]

	machines atomic.Pointer[map[ID]string] // see NameMachines
	labels   atomic.Pointer[labels]        // the last that were derived

	mu sync.Mutex // held while changing the set
}

// New returns a set that contains only the node with the given private key. It panics if private does not have the
// length of an Ed25519 key.
func New(private ed25519.PrivateKey) *Set {
	s := &Set{private: private}
	s.current.Store(derive(Key(private.Public().(ed25519.PublicKey)), kept{}))
	return s
}

// Merge adds other nodes' statements, and reports whether any was new. It skips statements whose signer is unknown,
// even through the others of in, and those that forget or rename unknown nodes. A skipped statement is sent again,
// because the digests keep differing. The result does not depend on the order or repetition of merges.
//
// A bad signature from a known signer is ErrFormat, and nothing is added. If the set is full, the error is errFull, but
// statements that forget nodes are still added if they fit.
func (s *Set) Merge(in []*Statement) (changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := s.current.Load()
	all, err := v.take(in)
	if errors.Is(err, errFull) {
		forgets := slices.DeleteFunc(slices.Clone(in), func(st *Statement) bool { return st.kind != kindForget })
		var still error
		if all, still = v.take(forgets); still != nil {
			return false, err
		}
	} else if err != nil {
		return false, err
	}
	return s.set(all), err
}

// set replaces the set's statements with k, and reports whether they changed. The caller holds mu.
func (s *Set) set(k kept) (changed bool) {
	v := s.current.Load()
	if maps.Equal(k, v.kept) {
		return false
	}
	s.current.Store(derive(v.self, k))
	return true
}

// Key returns this node's key.
func (s *Set) Key() Key { return s.current.Load().self }

// Digest returns a hash of all statements. Two nodes with the same digest have nothing to exchange.
func (s *Set) Digest() [sha256.Size]byte { return s.current.Load().digest }

// Encode encodes all statements for Decode, in at most maxMessage bytes. Equal digests give equal bytes.
func (s *Set) Encode() []byte { return slices.Clone(s.current.Load().encoded()) }

// A Mark identifies the statements that a set had at some time. The zero Mark means none.
type Mark struct{ kept kept }

// EncodeSince is like Encode for the statements added since m. It also returns the set's current mark.
func (s *Set) EncodeSince(m Mark) ([]byte, Mark) {
	all := s.current.Load().kept
	news := maps.Clone(all)
	maps.DeleteFunc(news, func(at slot, st *Statement) bool { return m.kept[at] == st })
	return news.encode(), Mark{all}
}

// Is reports whether the node with the given key is a member. This node is one until it is forgotten.
func (s *Set) Is(key Key) bool { return s.current.Load().isMember(key.ID()) }

// Forgotten reports whether a node is forgotten, which is permanent. For this node's own ID, that means that it may no
// longer take part. Member says who forgot it.
func (s *Set) Forgotten(id ID) bool { return s.current.Load().removal(id) != nil }

// Member returns what is known of a node, and whether it is or was a member or a guest.
func (s *Set) Member(id ID) (m Member, ok bool) {
	v := s.current.Load()
	if _, guest := v.guests[id]; !guest && !v.isMember(id) && v.removal(id) == nil {
		return Member{}, false
	}
	return s.describe(v, id), true
}

// List returns the members, including this node, and the forgotten nodes (see Member.Forgotten), in order of admission.
// It has no guest but this node.
func (s *Set) List() []Member {
	v := s.current.Load()
	var out []Member
	for id := range v.known {
		if v.isMember(id) || v.removal(id) != nil || id == v.self.ID() {
			out = append(out, s.describe(v, id))
		}
	}
	slices.SortFunc(out, byAdmission)
	return out
}

// HasOtherMachine reports whether there is a member besides this node that is not a store.
func (s *Set) HasOtherMachine() bool {
	v := s.current.Load()
	for id := range v.known {
		if id != v.self.ID() && v.isMember(id) && (v.profiles[id] == nil || !v.profiles[id].store) {
			return true
		}
	}
	return false
}

func byAdmission(a, b Member) int {
	return cmp.Or(a.Since.Compare(b.Since), bytes.Compare(a.ID[:], b.ID[:]))
}
