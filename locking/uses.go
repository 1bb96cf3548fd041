package locking

import (
	"maps"
	"slices"
	"time"
)

// This file counts the uses of a Holder's delegations. A use normally lasts for milliseconds, and a recalled delegation
// is released when its uses have ended (recall.go).
//
// A long use, such as a program's lock, must not keep a wide delegation from the other nodes. So it gets a dedicated
// claim: a delegation on its scope alone. That claim is requested while the wide one is still held, so no other node
// can get the scope in between. It continues the tokens under which the use began, and is released when the use ends.
// If other nodes are already queued for the scope, it overtakes them: see queuejump.go.

const (
	// longUseAfter is how long uses may delay a recall before each gets a claim on its scope alone, so that the rest
	// can be released.
	longUseAfter = 200 * time.Millisecond
	// maxLongUses is the most uses that get claims of their own at once, because they delay a recall. A larger number
	// is bulk work, which calls NarrowUse by itself.
	maxLongUses = 256
)

// A use counts the work that is in progress on one scope.
type use struct {
	count     int
	tokens    []Token       // of the claims under which the work began
	dedicated *holding      // the claim for this use alone, once it is held, or nil
	requested *holding      // a claim for this use alone that is not granted yet, or nil
	refusedAt time.Duration // when a claim for this use alone was last refused, or 0
}

// beginUse adds a use of s under the claims with the given tokens.
func (h *Holder) beginUse(s Scope, tokens ...Token) {
	u := h.uses[s]
	if u == nil {
		u = new(use)
		h.uses[s] = u
	}
	u.count++
	for _, t := range tokens {
		if !slices.Contains(u.tokens, t) {
			u.tokens = append(u.tokens, t)
		}
	}
	if u.dedicated != nil {
		u.dedicated.absorbed = u.tokens
	}
}

// EndUse ends uses started by Use or by a Got event.
func (h *Holder) EndUse(scopes ...Scope) {
	for _, s := range scopes {
		u := h.uses[s]
		if u == nil {
			continue
		}
		if u.count--; u.count > 0 {
			continue
		}
		delete(h.uses, s)
		if u.requested != nil {
			h.discard(u.requested)
		}
		if u.dedicated != nil { // not released here: after NarrowUse, parts of s may still need it
			h.markRecalled(u.dedicated, u.dedicated.scopes)
		}
	}
	if h.recallCount > 0 {
		h.releaseRecalled()
	}
}

// NarrowUse replaces uses of scopes by uses of parts of them. Unlike Use, it also works during a recall. A part that is
// not within scopes must be in use already.
func (h *Holder) NarrowUse(scopes, parts []Scope) {
	trees := slices.DeleteFunc(slices.Clone(scopes), func(s Scope) bool { return s.Kind != Tree || h.uses[s] == nil })
	for _, part := range parts {
		var tokens []Token
		for _, s := range trees {
			if s.Covers(part) {
				tokens = append(tokens, h.uses[s].tokens...)
			}
		}
		h.beginUse(part, tokens...)
	}
	h.EndUse(scopes...)
}

// inUse reports whether anything in s is in use.
func (h *Holder) inUse(s Scope) bool {
	for u := range h.uses {
		if u.Overlaps(s) {
			return true
		}
	}
	return false
}

// usesDependOn reports whether work is in progress under the claim k in one of scopes, so that k cannot release them
// yet.
func (h *Holder) usesDependOn(k *holding, scopes ...Scope) bool {
	for s, u := range h.uses {
		if u.dependsOn(k) && slices.ContainsFunc(scopes, s.Overlaps) && k.covers(s) {
			return true
		}
	}
	return false
}

// dependsOn reports whether u began under k, or under a claim that k has replaced, and has no claim of its own.
func (u *use) dependsOn(k *holding) bool {
	return u.dedicated == nil && slices.ContainsFunc(u.tokens, k.continuesToken)
}

// Declare gives the use of s a claim of its own, which shows all nodes that a program has locked it. It does nothing if
// s is not in use.
func (h *Holder) Declare(now time.Duration, s Scope, owner string) {
	h.now = now
	if u := h.uses[s]; u != nil {
		h.requestDedicated(s, u, WhyProgram, owner)
	}
}

// requestDedicated requests a delegation of s alone for its use u, in place of any earlier request.
func (h *Holder) requestDedicated(s Scope, u *use, why, owner string) {
	if u.requested != nil {
		h.discard(u.requested)
	}
	id, err := h.Lock(h.now, &Acquire{Scopes: []Scope{s}, Delegation: true, Wait: MaxWait, Why: why, Owner: owner})
	if err != nil {
		u.refusedAt = max(h.now, 1)
		return
	}
	u.requested = h.claims[id]
	u.requested.dedicated = true
}

// dedicatedGranted moves a long use to k, the claim that was requested for that use alone, so that the wider delegation
// can be released.
func (h *Holder) dedicatedGranted(k *holding) {
	s := k.scopes[0]
	u := h.uses[s]
	// The claims under which the use began may have been lost while k was being requested, and another node may have
	// held the scope. k must not make their tokens valid again.
	lost := func(t Token) bool { return !h.continues(s, t, func(*holding) bool { return true }) }
	if u.tokens = slices.DeleteFunc(slices.Clone(u.tokens), lost); len(u.tokens) == 0 {
		h.discard(k)
		return
	}
	if u.dedicated != nil {
		h.discard(u.dedicated)
	}
	u.dedicated, u.requested, k.absorbed = k, nil, u.tokens
	h.releaseRecalled()
}

// dedicatedRefused handles the refusal of k, a claim for one long use alone, which the holder has already dropped. If
// its wait was ended, it is requested again at once. Otherwise isolateLongUses may retry later.
func (h *Holder) dedicatedRefused(k *holding, reason Reason) {
	s := k.scopes[0]
	if u := h.uses[s]; reason == Over {
		h.requestDedicated(s, u, k.Why, k.Owner)
	} else {
		u.refusedAt = max(h.now, 1)
	}
}

// detachDedicated removes k from the long use for which it was requested.
func (h *Holder) detachDedicated(k *holding) {
	switch u := h.uses[k.scopes[0]]; {
	case u == nil:
	case u.dedicated == k:
		u.dedicated = nil
	case u.requested == k:
		u.requested = nil
	}
}

// discard ends k without reporting versions. Use it only if nothing was changed under k, or another claim of this node
// will report those changes.
func (h *Holder) discard(k *holding) {
	h.drop(k)
	h.request(&End{Endings: []Ending{{Request: k.Request}}})
}

// isolateLongUses requests a separate claim for each use that has delayed the recall of a wider scope for longUseAfter.
// The wider scope can then be released while the use goes on.
func (h *Holder) isolateLongUses() {
	if h.recallCount == 0 {
		return
	}
	longUses := make(map[Scope]*use)
	for _, k := range h.claims {
		if k.recalled == nil || k.releaseWhole || h.now < k.recalledAt+longUseAfter {
			continue
		}
		for s, u := range h.uses {
			if u.requested == nil && u.dependsOn(k) && (u.refusedAt == 0 || h.now >= u.refusedAt+resendInterval) && k.isDelayedBy(s) {
				longUses[s] = u
			}
		}
	}
	if len(longUses) > maxLongUses {
		return
	}
	for _, s := range slices.SortedFunc(maps.Keys(longUses), Scope.Compare) {
		h.requestDedicated(s, longUses[s], whyInUse, "")
	}
}

// isDelayedBy reports whether a use of s keeps k from releasing a recalled scope that is wider than s.
func (k *holding) isDelayedBy(s Scope) bool {
	wider := func(n Scope) bool { return n != s && n.Covers(s) }
	return slices.ContainsFunc(k.recalled, wider) && k.covers(s) && !slices.Equal(k.scopes, []Scope{s})
}
