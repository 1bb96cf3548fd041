package members

import (
	"crypto/ed25519"
	"slices"
	"testing"

	"resonate/pkg/encoding/wire"
)

func TestClaimReachesTheMembers(t *testing.T) {
	c := newCluster(t, "AB")
	claim := func(name string) (bool, error) {
		return c.sets['A'].ClaimedProfile(keyOf('M'), name, "a", nil, false, c.tick())
	}
	c.done(claim("laptop"))
	if changed, err := claim("laptop"); changed || err != nil {
		t.Errorf("the same profile again: got changed %v, %v", changed, err)
	}
	c.done(claim("travel"))
	c.join('A', 'B')
	if got, ok := c.sets['B'].Claim(idOf('A')); !ok || got.Machine != public('M') || got.Name != "travel" {
		t.Errorf("got %+v, %v; want the claim of machine M, travel", got, ok)
	}
	if got, ok := c.sets['A'].Claim(idOf('B')); ok {
		t.Errorf("a node without a profile has the claim %+v", got)
	}
}

// proofOf returns the claim of the machine M for a node.
func proofOf(node byte) []byte {
	key := public('M')
	return slices.Concat(key[:], ed25519.Sign(keyOf('M'), claimed(public(node))))
}

// claimOfB has B sign a profile with further fields, and returns the claim that A then sees. A must keep the statement
// as it is, like earlier releases.
func claimOfB(t testing.TB, fields []byte) (claim Claim, ok bool, err error) {
	s := Statement{kind: kindProfile, signer: public('B'), seq: 1, time: 1}
	inside := append(appendAbout(nil, kindProfile, statementBody{name: "b"}), fields...)
	body := wire.Append(nil, func(c *wire.Codec) { s.bodyFields(c, &inside) })
	h := hashOf(body)
	profile, err := parseStatement(body, ed25519.Sign(keyOf('B'), h[:]))
	if err != nil {
		return Claim{}, false, err
	}
	c := newCluster(t, "A")
	c.admit('A', 'B')
	c.done(c.sets['A'].Merge([]*Statement{profile}))
	claim, ok = c.sets['A'].Claim(idOf('B'))
	return claim, ok, nil
}

func claimBytes(proof []byte, name string) []byte {
	return wire.Append(nil, (&claimFields{string(proof), name}).fields)
}

func TestOnlyTheMachineCanClaim(t *testing.T) {
	own := claimBytes(proofOf('B'), "laptop")
	for _, row := range []struct {
		name   string
		fields []byte
		valid  bool
	}{
		{"its own", own, true},
		{"with an unprintable name", claimBytes(proofOf('B'), "a\x1b[2J\xff"), true},
		{"copied from another node", claimBytes(proofOf('C'), "laptop"), false},
		{"only a name", claimBytes(nil, "laptop"), false},
		{"too short", claimBytes(proofOf('B')[:95], ""), false},
		{"too long", claimBytes(append(proofOf('B'), 0), ""), false},
		{"twice", slices.Concat(own, own), false},
		{"a number", []byte{aboutClaim << 3, 1}, false},
	} {
		claim, ok, err := claimOfB(t, row.fields)
		if err != nil || ok != row.valid || checkName(claim.Name) != nil {
			t.Errorf("%s: got %+v, %v, %v; want a valid statement, and a claim: %v", row.name, claim, ok, err, row.valid)
		}
	}
}

func FuzzClaim(f *testing.F) {
	f.Add(claimBytes(proofOf('B'), "laptop"))
	f.Add(claimBytes(proofOf('C'), "\n"))
	f.Add([]byte{aboutClaim << 3, 1})
	f.Fuzz(func(t *testing.T, fields []byte) {
		claim, ok, _ := claimOfB(t, fields)
		if ok && (checkName(claim.Name) != nil || claim.Machine == public('M') && readClaimFields(fields).proof != string(proofOf('B'))) {
			t.Errorf("accepted the claim %+v", claim)
		}
	})
}
