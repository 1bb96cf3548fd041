package catalog

import (
	"encoding/binary"
	"os"
	"slices"
	"time"

	"resonate/internal/folder/statefile"
	"resonate/merkle"
)

// reserveAhead is how many stamps (microseconds) are reserved on disk at a time.
const reserveAhead = merkle.Stamp(time.Minute / time.Microsecond)

// reserveMore is the least number of stamps to reserve. It applies when the counter is ahead of the clock, and is small
// so that the counter does not get further ahead each time.
const reserveMore = merkle.Stamp(time.Second / time.Microsecond)

// Stamps issues this node's stamps: max(last + 1, wall clock in microseconds). It never exceeds the limit that is
// reserved on disk, so after a loss of power it continues above every stamp that it has issued. After a kill it
// continues right above the last stamp, because people read stamps as times. It writes that stamp without a sync.
type Stamps struct {
	last     merkle.Stamp
	reserved merkle.Stamp                      // on disk
	reserve  func(merkle.Stamp) error          // puts a new limit on disk before it returns
	note     func(reserved, last merkle.Stamp) // stores the last stamp so that it survives a kill
	Clock    func() time.Time

	given []merkle.Stamp // the newest stamps that this run has issued, ascending
	Floor merkle.Stamp   // stamps up to here that are not in given have an unknown origin
}

// Last returns the last stamp that was issued or skipped.
func (s *Stamps) Last() merkle.Stamp { return s.last }

// Reserved returns the limit that is reserved on disk.
func (s *Stamps) Reserved() merkle.Stamp { return s.reserved }

// maxGiven is how many of the issued stamps are remembered at least.
const maxGiven = 1 << 16

// Next issues a stamp. It fails if it cannot reserve more.
func (s *Stamps) Next() (merkle.Stamp, error) {
	now := merkle.Stamp(max(0, s.Clock().UnixMicro()))
	next := max(s.last+1, now)
	if next > s.reserved {
		limit := max(now+reserveAhead, next+reserveMore)
		if err := s.reserve(limit); err != nil {
			return 0, err
		}
		s.reserved = limit
	}
	s.note(s.reserved, next)
	s.last = next
	if len(s.given) == 2*maxGiven {
		s.Floor = max(s.Floor, s.given[maxGiven-1])
		s.given = append(s.given[:0], s.given[maxGiven:]...)
	}
	s.given = append(s.given, next)
	return next, nil
}

// Spend returns a stamp that Next will not issue, for use in a file name.
func (s *Stamps) Spend() merkle.Stamp {
	s.last = max(s.last+1, merkle.Stamp(max(0, s.Clock().UnixMicro())))
	return s.last
}

// Issued checks a stamp that is said to be this node's. yes means that this run issued it. perhaps means that an
// earlier run may have, even one whose state is lost.
func (s *Stamps) Issued(stamp merkle.Stamp) (yes, perhaps bool) {
	_, yes = slices.BinarySearch(s.given, stamp)
	return yes, stamp <= s.Floor
}

// maxStamp is far above any clock, and leaves room above it. A peer that reports a higher stamp lies, and would make
// the counter wrap around.
const maxStamp = merkle.Stamp(1) << 62

// Above makes s continue above a stamp of this node that a peer has seen. The node's state may be an old copy.
func (s *Stamps) Above(seen merkle.Stamp) {
	if seen <= maxStamp {
		s.last = max(s.last, seen)
	}
}

// AbovePowerLoss makes the next stamp depend on the time, also while the limit is ahead of the clock: a backup that is
// restored twice must not issue the same stamps twice.
func (s *Stamps) AbovePowerLoss() {
	if now := merkle.Stamp(max(0, s.Clock().UnixMicro())); s.reserved > now {
		s.Above(now + reserveAhead)
	}
}

// A lastStamp is the file that has the last stamp for the run after a kill. It stays open, since each change writes it.
//
// The file holds the limit and the stamp, as two big-endian numbers of 64 bits. It is valid while the index has the
// same limit.
type lastStamp struct {
	path string
	file *os.File // nil: it is not open
}

// write stores a stamp. If that fails, it removes the file, and the reserved limit applies.
func (l *lastStamp) write(reserved, last merkle.Stamp) {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, 16), uint64(reserved))
	b = binary.BigEndian.AppendUint64(b, uint64(last))
	var err error
	if l.file == nil {
		l.file, err = os.OpenFile(l.path, os.O_WRONLY|os.O_CREATE, 0o600)
	}
	if err == nil {
		_, err = l.file.WriteAt(b, 0)
	}
	if err != nil {
		l.close()
		_ = os.Remove(l.path)
	}
}

func (l *lastStamp) close() {
	if l.file != nil && l.file.Close() != nil {
		_ = os.Remove(l.path) // it may lack the last write
	}
	l.file = nil
}

// readLastStamp returns the last stamp that was issued, or reserved if that is unknown.
func readLastStamp(state string, reserved merkle.Stamp) merkle.Stamp {
	b, err := statefile.Stamp.Read(state)
	if err != nil || len(b) != 16 || merkle.Stamp(binary.BigEndian.Uint64(b)) != reserved {
		return reserved
	}
	return merkle.Stamp(binary.BigEndian.Uint64(b[8:]))
}
