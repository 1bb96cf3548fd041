package machine

import (
	"fmt"
	"slices"
	"time"

	"resonate/internal/network/members"
)

// When a member of one folder removes a machine, that is suspended here: all local folders refuse its nodes, until the
// user keeps or removes it. They do not forget them, because the member may be another person, and nothing says so.
//
// A suspension is stored when it is first heard of, and does not depend on the statement afterwards. Otherwise a thief
// could end it by forgetting the signer.

// A Suspension says why a node is refused.
type Suspension struct {
	By string    `json:"by"` // the name of the machine that has removed the node's
	At time.Time `json:"at"` // by that machine's clock
}

// maxHeard bounds Machine.Heard.
const maxHeard = 256

// Suspended returns why a node is refused, or nil.
func (k *Known) Suspended(node string) *Suspension {
	if m := k.of[node]; m != nil {
		return m.node(node).Suspended
	}
	return nil
}

// Refusal is Suspended as an error, with the remedy.
func (k *Known) Refusal(node string) error {
	s, m := k.Suspended(node), k.of[node]
	if s == nil {
		return nil
	}
	return fmt.Errorf("%s is refused, because %s has removed it; %s", m.Label(), s.By, remedyFor(m))
}

func remedyFor(m *Machine) string {
	return fmt.Sprintf("to sync with it again: resonate machines keep %s; to remove it for good: resonate machines remove %[1]s", m.word())
}

// isSuspended reports whether a local folder refuses a node of the machine.
func (m *Machine) isSuspended() bool {
	return m.has(func(n *Node, _ string) bool { return n.Suspended != nil })
}

// hear suspends the machines whose removal a report has, unless that was heard of before.
func (k *Known) hear(r Report) {
	for _, member := range r.Members {
		m := k.of[member.ID.String()]
		for _, removal := range member.Removals {
			signer := removal.By.String()
			if slices.ContainsFunc(m.Heard, removal.At.Equal) || k.IsRemoved(signer) || k.Suspended(signer) != nil {
				continue
			}
			m.Heard = append(m.Heard[max(0, len(m.Heard)+1-maxHeard):], removal.At.UTC())
			isBack := func(other Member) bool {
				return k.of[other.ID.String()] == m && k.pairedSince(m, other.Member, removal.At)
			}
			if m.Removed.IsZero() && !slices.ContainsFunc(r.Members, isBack) {
				k.suspend(m, removal)
			}
		}
	}
}

func (k *Known) suspend(m *Machine, removal members.Removal) {
	s := &Suspension{By: k.own, At: removal.At.UTC()}
	if by := k.of[removal.By.String()]; by != nil {
		s.By = by.Label()
	}
	for _, n := range k.WithAllNodes(m).Nodes {
		n.Suspended = s
	}
}

// pairedSince reports whether another machine has admitted a node of m after a time.
func (k *Known) pairedSince(m *Machine, member members.Member, t time.Time) bool {
	return !member.Forgotten && member.Since.After(t) && k.of[member.AdmittedBy.String()] != m
}

// inheritSuspension suspends a node that turns out to be on a suspended machine, unless it was paired since.
func (k *Known) inheritSuspension(n *Node, m *Machine, member members.Member) {
	for _, other := range m.Nodes {
		if s := other.Suspended; s != nil && !k.pairedSince(m, member, s.At) {
			n.Suspended = s
		}
	}
}

// Suspensions counts the suspended nodes.
func (k *Known) Suspensions() (count int) {
	for node := range k.of {
		if k.Suspended(node) != nil {
			count++
		}
	}
	return count
}
