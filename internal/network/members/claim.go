package members

import (
	"crypto/ed25519"
	"slices"
	"time"

	"resonate/pkg/encoding/wire"
)

// A Claim says which machine a node runs on. The machine's key signs the node's key, and the node signs the profile
// that contains that signature. So both have agreed. A claim grants nothing.
type Claim struct {
	Machine Key
	Name    string    // what the machine calls itself; may be empty
	Time    time.Time // of the profile, by the node's clock
}

const (
	claimDomain = "resonate 2026 machine\x00"
	proofSize   = ed25519.PublicKeySize + ed25519.SignatureSize
)

// claimFields are the fields of a profile that hold a claim. Earlier releases store and relay any content there, so a
// malformed claim must not invalidate the statement: all nodes have to keep the same ones.
type claimFields struct {
	proof string // the machine's key, and its signature
	name  string
}

func (f *claimFields) fields(c *wire.Codec) {
	wire.String(c, aboutClaim, &f.proof)
	wire.String(c, aboutMachineName, &f.name)
}

func claimed(node Key) []byte { return append([]byte(claimDomain), node[:]...) }

// Proof returns a machine's key, and its signature of this node's key.
func (s *Set) Proof(machine ed25519.PrivateKey) []byte {
	return slices.Concat([]byte(machine.Public().(ed25519.PublicKey)), ed25519.Sign(machine, claimed(s.Key())))
}

// ClaimedProfile is Profile with a claim of the machine that has this key and name.
func (s *Set) ClaimedProfile(machine ed25519.PrivateKey, machineName, name string, addresses []string, witness bool, now time.Time) (changed bool, err error) {
	proof := s.Proof(machine)
	return s.profile(statementBody{name: name, addresses: addresses, witness: witness, claim: claimFields{string(proof), FitName(machineName)}}, now)
}

// readClaimFields returns the claim in the content of a profile, unverified. It is empty if it is malformed.
func readClaimFields(inside []byte) (f claimFields) {
	if format.Decode(inside, f.fields) != nil {
		return claimFields{}
	}
	return f
}

// verifiedClaim returns the claim in a profile or a grant, if it is valid.
func (s *Statement) verifiedClaim() (Claim, bool) {
	node := s.signer
	if s.kind == kindGuest {
		node = s.key
	}
	proof := []byte(s.claim.proof)
	if len(proof) != proofSize {
		return Claim{}, false
	}
	key, signature := proof[:ed25519.PublicKeySize], proof[ed25519.PublicKeySize:]
	if !ed25519.Verify(key, claimed(node), signature) {
		return Claim{}, false
	}
	return Claim{Key(key), FitName(s.claim.name), timeOf(s)}, true
}

func (v *view) verifyClaims() map[ID]Claim {
	claims := make(map[ID]Claim)
	for id, s := range v.profiles {
		if c, ok := s.verifiedClaim(); ok {
			claims[id] = c
		}
	}
	for id, g := range v.guests {
		if c, ok := g.grant.verifiedClaim(); ok {
			claims[id] = c
		}
	}
	return claims
}

// Claim returns the claim in a node's current profile or a guest's grant, if that has a valid one. Nodes of earlier
// releases and carried folders have none.
func (s *Set) Claim(id ID) (c Claim, ok bool) {
	c, ok = s.current.Load().claims()[id]
	return c, ok
}
