package locking

import (
	"cmp"
	"fmt"
	"time"

	"resonate/pkg/encoding/wire"
)

// This file defines the commands that change the Table, and validates them. Their effects are in table.go and
// acquire.go, and their encoding is in commandwire.go.

// A Command is one log entry: a pointer to one of the structs below. It is encoded as a protobuf message with a single
// field, whose number is the command's kind.
type Command interface {
	kind() commandKind
	fields(w *wire.Codec)
	check() error // called before encoding and after decoding
	apply(t *Table) Result
}

type commandKind wire.Number

// The kinds of commands. Their numbers are part of the format.
const (
	kindOpen    commandKind = 1
	kindClose   commandKind = 2
	kindAcquire commandKind = 3
	kindEnd     commandKind = 4
	kindNarrow  commandKind = 5
	kindAge     commandKind = 6
	kindRaise   commandKind = 7
	kindExtend  commandKind = 8
)

// An Open starts a node's session with the lock table, and ends its previous one. The result contains the epoch, which
// identifies the new session.
type Open struct {
	Request RequestID
	Node    NodeID
	Host    string        // the node's display name
	Length  time.Duration // the session expires if the node sends no KeepAlive for this long
}

// A Close ends a session and all claims bound to it, because its node shut down or stopped responding.
type Close struct {
	Session Session
	Cause   Cause // Closed or Expired
}

// An Acquire requests scopes. It gets all of them at once, or none.
type Acquire struct {
	Request    RequestID
	Session    Session // of the requesting node
	Scopes     []Scope // sorted and unique; in mode Permits exactly one, and not a tree
	Mode       Mode    // Exclusive for a delegation
	Permits    uint32  // in mode Permits, the limit on holders; if claims differ in it, the lowest applies
	Delegation bool    // can be recalled; never blocks other claims of the same node
	Desired    Scope   // for a delegation, the widest tree it would like instead of Scopes; zero for none
	// Wait is how long the request may be queued if the lock is taken. With 0 it is refused at once.
	Wait  time.Duration
	TTL   time.Duration // the longest it may be held; 0 for as long as the session
	Free  bool          // the claim outlives the session: it ends by its TTL, by End or by force
	Why   string        // for display
	Owner string        // for display: user, command, process
}

// An End releases held claims and cancels queued ones. The table remembers the ID of a request that it does not know,
// and refuses that request if it arrives later. So it does no harm if an End overtakes its Acquire.
type End struct {
	Endings []Ending
	Cause   Cause
	By      string // for display: who forced it
	Seen    uint64 // a log index from before the holder looked up the versions in Endings: see Narrow.Seen
}

// An Ending ends one claim.
type Ending struct {
	Request RequestID
	Token   Token         // end the claim only if it is held under this token; zero for unconditionally
	Left    []LastVersion // the versions that the next holder needs
}

// A Narrow removes scopes from a claim. A holder sends it after a recall, or for the first part of a batch with too
// many versions for one End. Only a delegation can give up part of a tree.
type Narrow struct {
	Request RequestID
	Session Session // must be the holder's
	Except  []Scope
	Left    []LastVersion // entries outside Except are ignored
	// Seen is a log index from before the holder computed Left. If another holder has lost the scope after that index,
	// without reporting its versions, Left may lack those versions. The table then keeps them marked as unknown.
	Seen uint64
}

// An Age records the remaining TTL of claims. Timers run only on the leader, so without it each new leader would start
// with the full TTL. The remaining time is capped at the TTL.
type Age struct{ Remaining []Remaining }

// A Remaining is the remaining TTL of one claim.
type Remaining struct {
	Request RequestID
	TTL     time.Duration
}

// A Raise starts a new token generation for a new or recovered table, and ends all sessions. It does nothing unless the
// generation is above the table's.
type Raise struct{ Generation uint64 }

// An Extend sets a new TTL for a claim and restarts it.
type Extend struct {
	Request RequestID
	TTL     time.Duration
}

// A LastVersion is the version of a file or tree as it was when a holder released its lock. The next holder must have
// that version before it changes anything there.
type LastVersion struct {
	Scope   Scope
	Version string // opaque: a version, or a tree's state hash; if empty, the next holder asks every member
	Token   Token  // of the holder that left it; set in a grant, ignored in a command
}

// A Cause says why a claim or a session ended.
type Cause uint8

// The causes. Their numbers are part of the format.
const (
	Released  Cause = 0 // released by its holder, or cancelled while queued
	Forced    Cause = 1 // forcibly released by someone else
	Expired   Cause = 2 // its TTL or its session expired
	TimedOut  Cause = 3 // its wait timed out; ignored if the claim has been granted meanwhile
	Closed    Cause = 4 // its node shut down or opened another session
	Abandoned Cause = 5 // released by its holder without reporting the versions it left
)

var causeNames = [...]string{"released", "forced", "expired", "timed out", "closed", "abandoned"}

func (c Cause) String() string { return nameIn(causeNames[:], "cause", uint8(c)) }

var newCommand = map[commandKind]func() Command{
	kindOpen:    func() Command { return new(Open) },
	kindClose:   func() Command { return new(Close) },
	kindAcquire: func() Command { return new(Acquire) },
	kindEnd:     func() Command { return new(End) },
	kindNarrow:  func() Command { return new(Narrow) },
	kindAge:     func() Command { return new(Age) },
	kindRaise:   func() Command { return new(Raise) },
	kindExtend:  func() Command { return new(Extend) },
}

// Encode encodes c for the log in at most MaxCommand bytes. It returns an error if c is invalid.
func Encode(c Command) ([]byte, error) {
	if err := c.check(); err != nil {
		return nil, fmt.Errorf("encode lock command: %w", err)
	}
	b := wire.AppendEnvelope(nil, wire.Number(c.kind()), c.fields)
	if len(b) > MaxCommand {
		return nil, fmt.Errorf("encode lock command: %w", malformed("%d bytes", len(b)))
	}
	return b, nil
}

// decodeCommand reads what Encode wrote.
func decodeCommand(b []byte) (Command, error) {
	f, err := openEnvelope(b, MaxCommand)
	var c Command
	if create := newCommand[commandKind(f.Number)]; create != nil {
		c = create()
		err = decodeContent(f, c.fields)
	} else if err == nil {
		err = malformed("command of kind %d", f.Number)
	}
	if err == nil {
		err = c.check()
	}
	if err != nil {
		return nil, fmt.Errorf("decode lock command: %w", err)
	}
	return c, nil
}

func (c *Open) check() error {
	switch {
	case c.Request == RequestID{} || c.Node == NodeID{}:
		return malformed("open without request or node")
	case c.Length < minLength || c.Length > MaxLength:
		return malformed("session of %v", c.Length)
	}
	return checkText(c.Host)
}

func (c *Close) check() error {
	if c.Cause != Closed && c.Cause != Expired {
		return malformed("session ended because %v", c.Cause)
	}
	return checkSession(c.Session)
}

func (c *Acquire) check() error {
	most := MaxTTL
	if c.Free {
		most = maxFreeTTL
	}
	switch {
	case c.Request == RequestID{} || len(c.Scopes) == 0:
		return malformed("acquire without request or scope")
	case c.Mode > Permits || (c.Mode == Permits) != (c.Permits > 0) || c.Permits > maxPermits:
		return malformed("mode %v with %d permits", c.Mode, c.Permits)
	case c.Mode == Permits && (len(c.Scopes) != 1 || c.Scopes[0].Kind == Tree):
		return malformed("permits for other than one path or name")
	case c.TTL != 0 && (c.TTL < MinTTL || c.TTL > most), c.Free && c.TTL == 0:
		return malformed("TTL of %v", c.TTL)
	case c.Wait < 0 || c.Wait > MaxWait:
		return malformed("wait of %v", c.Wait)
	case c.Delegation && (c.Mode != Exclusive || c.Free || c.TTL != 0):
		return malformed("delegation that is %v, free or with a TTL", c.Mode)
	}
	err := cmp.Or(c.checkDesired(), checkSession(c.Session), checkText(c.Why), checkText(c.Owner))
	return cmp.Or(err, checkScopes(c.Scopes, maxScopes))
}

func (c *Acquire) checkDesired() error {
	if c.Desired == (Scope{}) {
		return nil
	}
	if !c.Delegation || c.Desired.Kind != Tree {
		return malformed("desired %v", c.Desired)
	}
	for _, s := range c.Scopes {
		if !c.Desired.Covers(s) {
			return malformed("desired %v does not cover %v", c.Desired, s)
		}
	}
	return c.Desired.check()
}

func (c *End) check() error {
	if len(c.Endings) == 0 || c.Cause > Abandoned {
		return malformed("%d endings, %v", len(c.Endings), c.Cause)
	}
	for _, e := range c.Endings {
		if e.Request == (RequestID{}) {
			return malformed("ending without request")
		}
		if err := checkLastVersions(e.Left); err != nil {
			return err
		}
	}
	return checkText(c.By)
}

func (c *Narrow) check() error {
	if c.Request == (RequestID{}) || len(c.Except) == 0 {
		return malformed("narrow without request or scope")
	}
	return cmp.Or(checkScopes(c.Except, maxScopes), checkLastVersions(c.Left), checkSession(c.Session))
}

func (c *Age) check() error {
	for _, r := range c.Remaining {
		if r.Request == (RequestID{}) || r.TTL < 0 {
			return malformed("remaining without request")
		}
	}
	return nil
}

func (c *Raise) check() error { return nil }

func (c *Extend) check() error {
	if c.Request == (RequestID{}) || c.TTL < MinTTL || c.TTL > maxFreeTTL {
		return malformed("extend to %v", c.TTL)
	}
	return nil
}

func checkSession(s Session) error {
	if s.Node == (NodeID{}) || s.Epoch == 0 {
		return malformed("no session")
	}
	return nil
}

func checkText(s string) error {
	if len(s) > maxText {
		return malformed("text of %d bytes", len(s))
	}
	return nil
}

func checkLastVersions(left []LastVersion) error {
	for _, l := range left {
		if err := l.Scope.check(); err != nil {
			return err
		}
		if len(l.Version) > MaxVersion {
			return malformed("version of %d bytes", len(l.Version))
		}
	}
	return nil
}
