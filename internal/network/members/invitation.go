package members

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"slices"
	"sync"
	"time"
)

// DefaultTTL is how long a code is valid by default.
const DefaultTTL = 10 * time.Minute

const (
	firstPause = 100 * time.Millisecond
	lastPause  = 5 * time.Second
)

// An Invitation is the inviter's state for its one outstanding code. The zero value has no code. It is safe for
// concurrent use.
type Invitation struct {
	mu    sync.Mutex
	open  bool
	taken Ticket            // of the node that presented the secret and has not joined yet
	last  Ticket            // the last ticket issued
	hash  [sha256.Size]byte // of the secret, so that a core dump does not reveal the code
	until time.Time
	guest bool // the code admits a guest
	wrong int  // wrong guesses since the last New
}

// A Ticket identifies one presentation of the secret. Presenting it again, over another connection, yields another
// ticket. Zero means none.
type Ticket uint64

// New creates a code for the inviter with the given key, valid for ttl from now. It invalidates any earlier code.
func (i *Invitation) New(key Key, ttl time.Duration, now time.Time) Code {
	return i.create(key, ttl, false, now)
}

// NewForGuest is New for a code that admits a guest.
func (i *Invitation) NewForGuest(key Key, ttl time.Duration, now time.Time) Code {
	return i.create(key, ttl, true, now)
}

// ForGuest reports whether the last code admits a guest.
func (i *Invitation) ForGuest() bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.guest
}

func (i *Invitation) create(key Key, ttl time.Duration, guest bool, now time.Time) Code {
	code := NewCode(key)
	i.mu.Lock()
	defer i.mu.Unlock()
	i.open, i.taken, i.hash, i.until, i.wrong = true, 0, sha256.Sum256(code.Secret[:]), now.Add(ttl), 0
	i.guest = guest
	return code
}

// Take returns a ticket if secret matches the open invitation, which is then closed to others. The caller must wait for
// pause before it answers, whatever the answer. Each wrong guess lengthens the pause, up to five seconds. The timing
// reveals nothing to a guesser, not even whether there is an invitation.
func (i *Invitation) Take(secret Secret, now time.Time) (ticket Ticket, pause time.Duration) {
	hash := sha256.Sum256(secret[:])
	i.mu.Lock()
	defer i.mu.Unlock()
	pause = pauseAfter(i.wrong)
	right := subtle.ConstantTimeCompare(hash[:], i.hash[:]) == 1
	if !right || !i.open || !now.Before(i.until) {
		i.wrong++
		return 0, pause
	}
	i.last++
	i.open, i.taken = false, i.last
	return i.taken, pause
}

// Use consumes the invitation for the ticket's holder, who is now joining. It reports whether the ticket is still
// valid: the invitation may have been cancelled, replaced or taken again meanwhile. Expiry no longer matters at this
// point.
func (i *Invitation) Use(ticket Ticket) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	was := i.isTaken(ticket)
	if was {
		i.taken = 0
	}
	return was
}

// GiveBack reopens the invitation until its original expiry, because the ticket's holder is not joining. It ignores a
// ticket that is no longer valid.
func (i *Invitation) GiveBack(ticket Ticket) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.isTaken(ticket) {
		i.open, i.taken = true, 0
	}
}

func (i *Invitation) isTaken(ticket Ticket) bool { return ticket != 0 && i.taken == ticket }

// pauseAfter returns how long to delay the answer to a guess, after the given number of wrong ones.
func pauseAfter(wrong int) time.Duration {
	if wrong == 0 {
		return 0
	}
	return min(firstPause<<min(wrong-1, 16), lastPause) // a greater shift could overflow
}

// Cancel cancels the invitation, and reports whether there was one.
func (i *Invitation) Cancel(now time.Time) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	was := i.taken != 0 || i.open && now.Before(i.until)
	i.open, i.taken = false, 0
	return was
}

// Open returns when the code expires, or the zero time if there is no valid code. A taken code counts, because a node
// whose connection broke will retry.
func (i *Invitation) Open(now time.Time) (until time.Time) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if (i.open || i.taken != 0) && now.Before(i.until) {
		until = i.until
	}
	return until
}

// ID names the last code in public, and does not help to guess it.
func (i *Invitation) ID() string {
	i.mu.Lock()
	defer i.mu.Unlock()
	return codeID(Key(i.hash))
}

// Encode returns the hash of the last code's secret and its expiry, for Restore. A guest's code has one more byte.
func (i *Invitation) Encode() []byte {
	i.mu.Lock()
	defer i.mu.Unlock()
	data := binary.BigEndian.AppendUint64(slices.Clone(i.hash[:]), uint64(i.until.UnixMilli()))
	if i.guest {
		data = append(data, 1)
	}
	return data
}

// Restore opens the invitation that Encode has returned. It ignores data of another length.
func (i *Invitation) Restore(data []byte) {
	const size = sha256.Size + 8
	if len(data) != size && len(data) != size+1 {
		return
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.open, i.taken, i.hash, i.guest = true, 0, [sha256.Size]byte(data), len(data) > size
	i.until = time.UnixMilli(int64(binary.BigEndian.Uint64(data[sha256.Size:])))
}
