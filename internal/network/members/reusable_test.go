package members

import (
	"bytes"
	"crypto/ed25519"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/pkg/encoding/wire"
)

func (c *cluster) reusable(by byte, t Terms) Code {
	c.t.Helper()
	code, err := c.sets[by].NewReusable(t, c.tick())
	c.done(true, err)
	return code
}

// admits reports whether Z gets in at a node with a code.
func (c *cluster) admits(host byte, code Code) bool {
	s := c.sets[host]
	answer := code.Answer(s.Key(), public('Z'), strings.Join(s.Vouchers(code.Fingerprint(), at(c.now)), " "))
	_, ok := s.Accepts(public('Z'), answer, at(c.now))
	return ok
}

func TestReusableCodeEnds(t *testing.T) {
	for name, end := range map[string]func(*cluster){
		"expired":              func(c *cluster) { c.now = 100 },
		"cancelled by another": func(c *cluster) { c.done(c.sets['C'].CancelReusables("", c.tick())) },
		"maker removed":        func(c *cluster) { c.forget('C', 'A') },
	} {
		c := newCluster(t, "ABC")
		c.join('A', 'B')
		code := c.reusable('A', Terms{Until: at(100)})
		c.join('A', 'C')
		c.tell('B', 'C')
		if !c.admits('A', code) || !c.admits('B', code) || !c.admits('B', code) {
			t.Fatal("an open code is refused")
		}
		end(c)
		c.meet('A', 'C')
		c.meet('B', 'C')
		if c.admits('A', code) || c.admits('B', code) || len(c.sets['B'].Reusables(at(c.now))) > 0 {
			t.Errorf("%s: the code is still open", name)
		}
	}
}

func TestReusableCodeStaysSecret(t *testing.T) {
	c := newCluster(t, "ABCGX")
	c.join('A', 'B')
	c.join('A', 'C')
	c.done(c.sets['A'].AdmitGuest(0, JoinPoint{}, public('G'), "g", nil, "", c.tick()))
	forGuest := c.sets['A'].EncodeFor(idOf('G'))
	terms := Terms{Until: at(100), ReadOnly: true, Ephemeral: time.Minute}
	code := c.reusable('A', terms)
	c.tell('B', 'A')
	c.tell('C', 'A')
	if got := c.sets['B'].Reusables(at(c.now)); len(got) != 1 || got[0].Terms != terms || got[0].Maker != idOf('A') {
		t.Errorf("B lists %+v, want %+v by A", got, terms)
	}
	if bytes.Contains(c.sets['A'].store(), code.Secret[:]) {
		t.Error("the members' file has the secret")
	}
	vouchers := strings.Join(c.sets['B'].Vouchers(code.Fingerprint(), at(c.now)), " ")
	if code.Answer(public('X'), public('Z'), vouchers) != nil {
		t.Error("a stranger gets an answer with a member's voucher")
	}
	answer := code.Answer(public('B'), public('Z'), vouchers)
	_, otherJoiner := c.sets['B'].Accepts(public('X'), answer, at(c.now))
	if _, otherMember := c.sets['C'].Accepts(public('Z'), answer, at(c.now)); otherJoiner || otherMember {
		t.Errorf("an answer admits another joiner: %v; works at another member: %v", otherJoiner, otherMember)
	}
	wrong := code
	if wrong.Secret[0]++; c.admits('A', wrong) || c.admits('B', wrong) {
		t.Error("a wrong secret is accepted")
	}
	c.done(c.sets['A'].CancelReusables("", c.tick()))
	if !bytes.Equal(c.sets['A'].EncodeFor(idOf('G')), forGuest) {
		t.Error("a guest hears of the code")
	}
}

// FuzzTerms has a member sign any content as each kind that has terms or lists nodes as gone.
func FuzzTerms(f *testing.F) {
	f.Add(appendAbout(nil, kindEndGuest, statementBody{whom: idOf('Z'), ephemeral: 9, code: codeFields{public('Z'), 1 << 52, 1}}), []byte("answer"))
	f.Add(appendAbout(nil, kindAdmit, statementBody{key: public('Z'), ephemeral: 1 << 63}), make([]byte, 64))
	f.Add(appendAbout(nil, kindGone, statementBody{brought: []ID{{}, idOf('A'), idOf('B'), idOf('C')}}), make([]byte, secretSize))
	f.Add(appendAbout(nil, kindProfile, statementBody{inherited: 7}), []byte{})
	c := newCluster(f, "ABC")
	c.join('A', 'C')
	c.join('A', 'B')
	c.done(c.sets['A'].Profile("a", nil, false, c.tick()))
	before := decoded(f, c.sets['A'])
	f.Fuzz(func(t *testing.T, inside, answer []byte) {
		for _, k := range []kind{kindAdmit, kindProfile, kindGuest, kindEndGuest, kindGone} {
			st, err := signedAs('B', k, inside)
			if err != nil {
				continue
			}
			s := New(keyOf('A'))
			if _, err := s.Merge(append(slices.Clip(before), st)); err != nil {
				t.Fatal(err)
			}
			if again, err := s.Merge(append(slices.Clip(before), st)); again || err != nil {
				t.Errorf("kind %d, merged again: got changed %v, %v", k, again, err)
			}
			if self, _ := s.Member(idOf('A')); self.Name != "a" || self.Ephemeral < 0 {
				t.Errorf("kind %d: this node is %+v", k, self)
			}
			s.Accepts(public('Z'), answer, at(0))
			s.Sweepable(at(0))
			NewCode(public('B')).Answer(public('A'), public('Z'), string(answer))
		}
	})
}

func signedAs(signer byte, k kind, inside []byte) (*Statement, error) {
	s := Statement{kind: k, signer: public(signer), seq: 1, time: 1}
	body := wire.Append(nil, func(c *wire.Codec) { s.bodyFields(c, &inside) })
	h := hashOf(body)
	return parseStatement(body, ed25519.Sign(keyOf(signer), h[:]))
}
