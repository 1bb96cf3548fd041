package lockservice

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"resonate/locking"
)

// This file lets any node list the claims in the leader's table. A query is not logged: the leader confirms its
// leadership with a quorum, and then answers from memory. use.go has the requests that change the table.

// maxListed limits the number of claims in one answer.
const maxListed = 1000

// Claims asks the leader for the held and queued claims in s; the name "" selects all named claims. It returns at most
// maxListed claims, and only one scope of each delegation. The error is ErrNoLeader if no majority is reachable.
func (d *Service) Claims(ctx context.Context, s locking.Scope) ([]locking.Claim, error) {
	a, err := d.ask(ctx, append([]byte{byte(s.Kind)}, s.Path...))
	return a.claims, err
}

// Claim returns the claim of a request, whichever node made it. If there is none, it returns nil and, if known, how the
// request ended. The error is ErrNoLeader if no majority is reachable.
func (d *Service) Claim(ctx context.Context, id locking.RequestID) (*locking.Claim, locking.Reason, error) {
	a, err := d.ask(ctx, append([]byte{askRequest}, id[:]...))
	if err != nil || len(a.claims) == 0 {
		return nil, a.endReason, err
	}
	return &a.claims[0], locking.NoReason, nil
}

// An answer is the leader's reply to a query.
type answer struct {
	claims    []locking.Claim
	endReason locking.Reason // how the request ended, if the query was for one that has no claim
}

// askRequest takes the place of the scope kind in a query, and means that a request ID follows.
const askRequest byte = 0

// ask sends the leader a query, which is a scope or a request ID. If there is no leader, it waits for one for a while.
func (d *Service) ask(ctx context.Context, question []byte) (answer, error) {
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	for {
		a, err := d.askOnce(ctx, question)
		if !errors.Is(err, ErrNoLeader) || !d.pause(ctx, retryPause) {
			a.claims = slices.Clone(a.claims)
			for i, c := range a.claims {
				a.claims[i] = d.withHostName(c)
			}
			return a, err
		}
	}
}

// withHostName returns c with the name that Config.HostOf gives its holder.
func (d *Service) withHostName(c locking.Claim) locking.Claim {
	if d.c.HostOf != nil {
		c.Host = cmp.Or(d.c.HostOf(c.Session.Node), c.Host)
	}
	return c
}

// askOnce answers a query here if this node leads, and otherwise sends it towards the leader.
func (d *Service) askOnce(ctx context.Context, question []byte) (answer, error) {
	d.mu.Lock()
	leads, l := d.server != nil, d.towardsLeader()
	d.mu.Unlock()
	switch {
	case leads:
		return d.ownClaims(ctx, question)
	case l == nil:
		return answer{}, ErrNoLeader
	}
	return d.claimsOf(ctx, l, question)
}

// ownClaims answers a query from the local table, after verifying that this node is the leader.
func (d *Service) ownClaims(ctx context.Context, question []byte) (answer, error) {
	if err := d.quorum.Verify(ctx); err != nil {
		return answer{}, fmt.Errorf("%w: %w", ErrNoLeader, err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if question[0] == askRequest {
		id := locking.RequestID(question[1:])
		if c, ok := d.table.Claim(id); ok {
			return answer{claims: []locking.Claim{c}}, nil
		}
		return answer{endReason: d.table.EndReason(id)}, nil
	}
	s := locking.Scope{Kind: locking.ScopeKind(question[0]), Path: string(question[1:])}
	claims := d.table.Claims(s)
	if d.server != nil {
		d.server.MarkOverdue(d.now(), claims)
	}
	return answer{claims: listed(claims, s)}, nil
}

// listed selects the claims in s to put in an answer. Delegations could fill the answer by their number or their
// scopes. So they get only the room that other locks leave, and one scope each.
func listed(claims []locking.Claim, s locking.Scope) []locking.Claim {
	room := maxListed
	cached := func(c locking.Claim) bool { return c.Delegation && !c.OfProgram() }
	for _, c := range claims {
		if !cached(c) {
			room--
		}
	}
	claims = slices.DeleteFunc(claims, func(c locking.Claim) bool {
		if cached(c) {
			room--
		}
		return cached(c) && room < 0
	})
	for i, c := range claims {
		if at := slices.IndexFunc(c.Scopes, s.Overlaps); c.Delegation && at >= 0 {
			claims[i].Scopes, claims[i].Except = c.Scopes[at:at+1], nil
		}
	}
	return claims[:min(len(claims), maxListed)]
}

// claimsOf sends a query over l, and repeats it until it is answered. It gives up when l is no longer the link towards
// the leader.
func (d *Service) claimsOf(ctx context.Context, l *link, question []byte) (answer, error) {
	answered := make(chan answer, 1)
	d.mu.Lock()
	d.lastQuery++
	number := d.lastQuery
	d.queries[number] = answered
	d.mu.Unlock()
	defer func() {
		d.mu.Lock()
		delete(d.queries, number)
		d.mu.Unlock()
	}()
	check := time.NewTicker(queryCheckInterval)
	defer check.Stop()
	for n := 0; ; n++ {
		if n%checksPerResend == 0 {
			l.send(frameAsk, append(binary.BigEndian.AppendUint64(nil, number), question...))
		}
		select {
		case a := <-answered:
			return a, nil
		case <-check.C:
			d.mu.Lock()
			sameRoute := d.towardsLeader() == l
			d.mu.Unlock()
			if !sameRoute {
				return answer{}, fmt.Errorf("%w: the leader has disconnected", ErrNoLeader)
			}
		case <-ctx.Done():
			return answer{}, fmt.Errorf("%w: the leader does not respond", ErrNoLeader)
		case <-d.ctx.Done():
			return answer{}, ErrEnded
		}
	}
}

// How often a pending query checks that the leader is unchanged, and after how many checks it is resent.
const (
	queryCheckInterval = 100 * time.Millisecond
	checksPerResend    = 20
)

// splitNumber splits the content of a frameAsk or frameClaims into the query number and the rest.
func splitNumber(content []byte) (number uint64, rest []byte, err error) {
	if len(content) < 8 {
		return 0, nil, fmt.Errorf("question of %d bytes: %w", len(content), locking.ErrFormat)
	}
	return binary.BigEndian.Uint64(content), content[8:], nil
}

func isValidQuery(b []byte) bool {
	switch {
	case len(b) == 0 || len(b) > 1+locking.MaxPath || b[0] > byte(locking.Name):
		return false
	case b[0] == askRequest:
		return len(b) == 1+len(locking.RequestID{})
	}
	return true
}

// handleQuery answers a member's query. The member's stream is not read meanwhile, so it gets one answer at a time.
func (d *Service) handleQuery(id locking.NodeID, content []byte) error {
	number, rest, err := splitNumber(content)
	if err == nil && !isValidQuery(rest) {
		err = fmt.Errorf("question of %d bytes: %w", len(rest), locking.ErrFormat)
	}
	if err != nil {
		return err
	}
	if d.relayQuery(id, number, rest) {
		return nil
	}
	ctx, cancel := context.WithTimeout(d.ctx, commitTimeout)
	defer cancel()
	if a, err := d.ownClaims(ctx, rest); err == nil { // Without an answer, the member gives up, or asks another leader.
		d.answerTo(id, number, a)
	}
	return nil
}

// answerTo sends a member the answer to its query with the given number.
func (d *Service) answerTo(id locking.NodeID, number uint64, a answer) {
	if l := d.linkTo(id); l != nil {
		head := append(binary.BigEndian.AppendUint64(nil, number), byte(a.endReason))
		l.send(frameClaims, append(head, locking.EncodeClaims(a.claims)...))
	}
}

// handleClaims passes an answer to the query that waits for it.
func (d *Service) handleClaims(id locking.NodeID, content []byte) error {
	number, rest, err := splitNumber(content)
	if err == nil && len(rest) == 0 {
		err = fmt.Errorf("answer of %d bytes: %w", len(content), locking.ErrFormat)
	}
	if err != nil {
		return err
	}
	claims, err := locking.DecodeClaims(rest[1:])
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if came := d.queries[number]; came != nil && d.isTowardsLeader(id) {
		trySend(came, answer{claims, locking.Reason(rest[0])})
	}
	return nil
}
