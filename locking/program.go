package locking

import (
	"strconv"
	"strings"
	"time"
)

// This file tells the kinds of claims apart: the explicit locks of users and scripts, the locks of programs in a mount,
// and the delegations that a node releases on request. The package comment has the terms.

// Some values of Claim.Why mark the claims that a node makes for what it is using. The table treats them like any other
// text, so that it stays the same on voters of all releases. They are part of the format.
const (
	// WhyProgram marks a lock that a program holds in a mount, by flock or fcntl. An exclusive one is a delegation on
	// one path, which its node returns when the program unlocks.
	WhyProgram = "in the mount"
	// whyInUse marks a delegation for scopes that its node already holds under another claim: an upgrade of a shared
	// lock, or the separate claim of a long use.
	whyInUse = "in use"
	// whyIdle marks what remains of an idle delegation: see idle.go.
	whyIdle = "idle"
)

// OfProgram reports whether c is the lock of a program in a mount. Such a lock does not make a file read-only.
func (c *Claim) OfProgram() bool {
	return c.Why == WhyProgram && (c.Delegation || c.Mode == Shared && c.TTL == 0)
}

// Explicit reports whether a user or a script has asked for c, as by resonate lock.
func (c *Claim) Explicit() bool { return !c.Delegation && !c.OfProgram() }

// Firm reports whether c is held, and a recall does not release it: it is an explicit lock, or the lock of a program.
func (c *Claim) Firm() bool { return c.Held && (!c.Delegation || c.OfProgram()) }

// SharedByProgram returns the request for a program's shared lock.
func SharedByProgram(scopes []Scope, owner string) *Acquire {
	return &Acquire{Scopes: scopes, Mode: Shared, Wait: MaxWait, Why: WhyProgram, Owner: owner}
}

// Upgrade returns the request for a delegation of scopes, on some of which a program of this node has a shared lock.
func Upgrade(scopes []Scope) *Acquire {
	return &Acquire{Scopes: scopes, Delegation: true, Wait: MaxWait, Why: whyInUse}
}

// StampOwner prefixes owner with the time of the request, for Claim.Owner. The table has no clock, and users want to
// see a lock's age.
func StampOwner(at time.Time, owner string) string {
	return CutText(strconv.FormatInt(at.UnixMilli(), 36) + " " + owner)
}

// UnstampOwner is the inverse of StampOwner. The time is zero if s has none.
func UnstampOwner(s string) (time.Time, string) {
	stamp, owner, _ := strings.Cut(s, " ")
	ms, err := strconv.ParseInt(stamp, 36, 64)
	if err != nil {
		return time.Time{}, s
	}
	return time.UnixMilli(ms), owner
}

// CutText truncates a text to maxText.
func CutText(s string) string {
	if len(s) <= maxText {
		return s
	}
	return strings.ToValidUTF8(s[:maxText], "")
}
