package locking

import (
	"maps"
	"slices"
	"time"
)

// A use normally lasts for milliseconds, and a recalled delegation is released when its uses have ended. A use that
// lasts must not keep a wide delegation from the other nodes. So it gets a claim of its own: a delegation on its scope
// alone. That claim is requested while the wide one is still held, takes over the tokens of the use, and is released
// when the use ends. If other nodes already wait for the scope, the leader makes way for it: see queuejump.go.

const (
	// stuckAfter is how long a recall waits for the uses inside its scopes until these get claims of their own.
	stuckAfter = 200 * time.Millisecond
	// maxStuck is the most uses that get such claims at once. More are bulk work, which narrows its uses by itself.
	maxStuck = 256
)

// A use is all current uses of one scope.
type use struct {
	count   int
	under   []Token       // of the claims under which they began
	own     *holding      // its own claim, which is held; nil: it needs the claims of under
	asked   *holding      // an own claim that is not granted yet
	refused time.Duration // when the table last refused one, or 0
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
		if !slices.Contains(u.under, t) {
			u.under = append(u.under, t)
		}
	}
	if u.own != nil {
		u.own.absorbed = u.under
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
		if u.asked != nil {
			h.discard(u.asked)
		}
		if u.own != nil { // not released here: after NarrowUse, parts of s may still need it
			h.markRecalled(u.own, u.own.scopes)
		}
	}
	if h.recalled > 0 {
		h.giveUp()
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
				tokens = append(tokens, h.uses[s].under...)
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

// needs reports whether a use in one of scopes depends on k.
func (h *Holder) needs(k *holding, scopes ...Scope) bool {
	for s, u := range h.uses {
		if u.needs(k) && slices.ContainsFunc(scopes, s.Overlaps) && k.covers(s) {
			return true
		}
	}
	return false
}

func (u *use) needs(k *holding) bool {
	return u.own == nil && slices.ContainsFunc(u.under, k.answersTo)
}

// Declare gives the use of s a claim of its own, which shows all nodes that a program has locked it. It does nothing if
// s is not in use.
func (h *Holder) Declare(now time.Duration, s Scope, owner string) {
	h.now = now
	if u := h.uses[s]; u != nil {
		h.askOwn(s, u, WhyProgram, owner)
	}
}

// askOwn requests an own claim for the use of s.
func (h *Holder) askOwn(s Scope, u *use, why, owner string) {
	if u.asked != nil {
		h.discard(u.asked)
	}
	id, err := h.Lock(h.now, &Acquire{Scopes: []Scope{s}, Delegation: true, Wait: MaxWait, Why: why, Owner: owner})
	if err != nil {
		u.refused = max(h.now, 1)
		return
	}
	u.asked = h.claims[id]
	u.asked.ofUse = true
}

// ownGranted makes k the own claim of its use. A use whose claims were lost meanwhile stays lost.
func (h *Holder) ownGranted(k *holding) {
	s := k.scopes[0]
	u := h.uses[s]
	lost := func(t Token) bool { return !h.continues(s, t, func(*holding) bool { return true }) }
	if u.under = slices.DeleteFunc(slices.Clone(u.under), lost); len(u.under) == 0 {
		h.discard(k)
		return
	}
	if u.own != nil {
		h.discard(u.own)
	}
	u.own, u.asked, k.absorbed = k, nil, u.under
	h.giveUp()
}

// ownRefused handles the refusal of k, which has been dropped. After a wait it is requested again.
func (h *Holder) ownRefused(k *holding, reason Reason) {
	s := k.scopes[0]
	if u := h.uses[s]; reason == Over {
		h.askOwn(s, u, k.Why, k.Owner)
	} else {
		u.refused = max(h.now, 1)
	}
}

// forgetOwn detaches k from its use.
func (h *Holder) forgetOwn(k *holding) {
	switch u := h.uses[k.scopes[0]]; {
	case u == nil:
	case u.own == k:
		u.own = nil
	case u.asked == k:
		u.asked = nil
	}
}

// discard ends k without reporting versions. Nothing was changed under it that another claim does not report.
func (h *Holder) discard(k *holding) {
	h.drop(k)
	h.request(&End{Endings: []Ending{{Request: k.Request}}})
}

// unstick requests own claims for the uses that have kept a recall of more than their scope waiting.
func (h *Holder) unstick() {
	if h.recalled == 0 {
		return
	}
	stuck := make(map[Scope]*use)
	for _, k := range h.claims {
		if k.needed == nil || k.whole || h.now < k.recalledAt+stuckAfter {
			continue
		}
		for s, u := range h.uses {
			if u.asked == nil && u.needs(k) && (u.refused == 0 || h.now >= u.refused+resendInterval) && k.heldUpBy(s) {
				stuck[s] = u
			}
		}
	}
	if len(stuck) > maxStuck {
		return
	}
	for _, s := range slices.SortedFunc(maps.Keys(stuck), Scope.Compare) {
		h.askOwn(s, stuck[s], whyInUse, "")
	}
}

// heldUpBy reports whether a use of s keeps k from releasing other scopes, too.
func (k *holding) heldUpBy(s Scope) bool {
	wider := func(n Scope) bool { return n != s && n.Covers(s) }
	return slices.ContainsFunc(k.needed, wider) && k.covers(s) && !slices.Equal(k.scopes, []Scope{s})
}
