package syncproto

import (
	"bytes"
	"cmp"
	"crypto/subtle"
	"encoding/binary"
	"maps"
	"math/bits"
	"slices"

	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

// A whole Root has a stamp for each pair of members, and an edit raises the same one in each row. So a peer whose Hello
// has ShortRoots gets only what has changed since the previous Root of the session.

// RootChanges take the place of Members and Horizon in a short Root. Its State, Content and Hub are the exclusive or
// with the previous ones, and its Agree has only the instances that no Root has listed since the last whole one.
type RootChanges struct {
	Raises []Raise // sorted by node and stamp
	// Steps has a varint for each of the instances that were listed, in that order: 0 if it does not agree now, or else
	// 1 more than the growth of its serial. It is empty if none agrees.
	Steps []byte
}

// A Raise sets the stamp of one node in some rows. Row 0 is the horizon, and the others are the Members.
type Raise struct {
	merkle.Component
	Rows []byte // a bit for each, the lowest first
}

// maxStamps is more stamps than a whole Root has room for.
const maxStamps = MaxFrame / len(merkle.NodeID{})

func (m *RootChanges) fields(c *wire.Codec) {
	wire.CheckedList(c, 1, &m.Raises, (*Raise).fields, (*Raise).check)
	wire.Bytes(c, 2, &m.Steps)
}

func (r *Raise) fields(c *wire.Codec) {
	wire.Array(c, 1, r.Node[:])
	wire.Uint(c, 2, &r.Stamp)
	wire.Bytes(c, 3, &r.Rows)
}

func (r *Raise) check() error {
	if r.Node.IsZero() || r.Stamp == 0 {
		return malformed("raise without node or stamp")
	}
	return nil
}

// A rootHistory remembers the roots that have gone one way on a Conn. The sender passes each to shorten, and the
// receiver to expand. The zero value is ready for use. A Root must not be changed after either call.
type rootHistory struct {
	last   *Root    // whole; nil: there was none
	listed []RootID // each instance that has agreed since a Root was sent whole, with its last serial
}

func rowsOf(m *Root) []merkle.Vector {
	rows := []merkle.Vector{m.Horizon}
	for _, k := range m.Members {
		rows = append(rows, k.Seen)
	}
	return rows
}

// xorWith turns the hashes and the hub of m into their differences from those of last, or back.
func (m *Root) xorWith(last *Root) {
	subtle.XORBytes(m.State[:], m.State[:], last.State[:])
	subtle.XORBytes(m.Content[:], m.Content[:], last.Content[:])
	subtle.XORBytes(m.Hub[:], m.Hub[:], last.Hub[:])
}

// shorten returns what to send for a whole Root. That is m itself unless it has the same members as the previous one,
// and no lower stamp.
func (h *rootHistory) shorten(m *Root) *Root {
	last := h.last
	h.last = m
	grown := func(now, before Known) bool { return now.Node == before.Node && now.Seen.Covers(before.Seen) }
	if last == nil || !m.Horizon.Covers(last.Horizon) || !slices.EqualFunc(m.Members, last.Members, grown) ||
		len(h.listed)+len(m.Agree) > MaxAudience {
		h.listed = slices.Clone(m.Agree)
		return m
	}
	short := *m
	short.xorWith(last)
	short.Members, short.Horizon, short.Changes = nil, nil, &RootChanges{Raises: raisesBetween(rowsOf(last), rowsOf(m))}
	short.Changes.Steps, short.Agree = h.stepsTo(m.Agree)
	h.listed = append(h.listed, short.Agree...)
	if len(wire.Append(nil, short.fields))+frameOverhead > MaxFrame { // each of very many stamps differs
		h.listed = slices.Clone(m.Agree)
		return m
	}
	return &short
}

func raisesBetween(before, now []merkle.Vector) (list []Raise) {
	raised := make(map[merkle.Component][]byte)
	for row, v := range now {
		for c := range v.Beyond(before[row]) {
			rows := append(raised[c], make([]byte, row/8+1-len(raised[c]))...)
			rows[row/8] |= 1 << (row % 8)
			raised[c] = rows
		}
	}
	order := func(a, b merkle.Component) int {
		return cmp.Or(bytes.Compare(a.Node[:], b.Node[:]), cmp.Compare(a.Stamp, b.Stamp))
	}
	for _, c := range slices.SortedFunc(maps.Keys(raised), order) {
		list = append(list, Raise{c, raised[c]})
	}
	return list
}

// stepsTo returns RootChanges.Steps for the roots that agree now, and those that the steps cannot express.
func (h *rootHistory) stepsTo(agree []RootID) (steps []byte, others []RootID) {
	if len(agree) == 0 {
		return nil, nil
	}
	index := make(map[[16]byte]int, len(h.listed))
	for i, id := range h.listed {
		index[id.Instance] = i
	}
	step := make([]uint64, len(h.listed))
	for _, id := range agree {
		i, ok := index[id.Instance]
		if !ok || step[i] != 0 || id.Serial-h.listed[i].Serial+1 == 0 {
			others = append(others, id)
			continue
		}
		step[i], h.listed[i] = id.Serial-h.listed[i].Serial+1, id
	}
	for _, s := range step {
		steps = binary.AppendUvarint(steps, s)
	}
	return steps, others
}

// expand makes a Root that was received whole. After an error the session must end.
func (h *rootHistory) expand(m *Root) error {
	last, changes := h.last, m.Changes
	h.last = m
	if changes == nil {
		h.listed = slices.Clone(m.Agree)
		return nil
	}
	if last == nil || len(h.listed)+len(m.Agree) > MaxAudience {
		return malformed("short root without a whole one, or with too many instances")
	}
	rows, err := raise(rowsOf(last), changes.Raises)
	if err != nil {
		return err
	}
	m.xorWith(last)
	m.Horizon, m.Members, m.Changes = rows[0], slices.Clone(last.Members), nil
	for i := range m.Members {
		m.Members[i].Seen = rows[i+1]
	}
	others := m.Agree
	for i, steps := 0, changes.Steps; len(steps) > 0; i++ {
		step, n := binary.Uvarint(steps)
		if n <= 0 || i == len(h.listed) {
			return malformed("truncated step, or more than %d steps", len(h.listed))
		}
		if steps = steps[n:]; step > 0 {
			h.listed[i].Serial += step - 1
			m.Agree = append(m.Agree, h.listed[i])
		}
	}
	h.listed = append(h.listed, others...)
	return nil
}

// raise applies raises to rows. It fails if the result has more stamps than a Root can.
func raise(rows []merkle.Vector, raises []Raise) ([]merkle.Vector, error) {
	news, count := make([]merkle.Vector, len(rows)), 0
	for _, r := range raises {
		for at, set := range r.Rows {
			for ; set != 0; set &= set - 1 {
				row := 8*at + bits.TrailingZeros8(set)
				if count++; count > maxStamps || row >= len(rows) {
					return nil, malformed("raise of an unknown row, or too many")
				}
				if n := len(news[row]); n > 0 && bytes.Compare(news[row][n-1].Node[:], r.Node[:]) >= 0 {
					return nil, malformed("raises out of order")
				}
				news[row] = append(news[row], r.Component)
			}
		}
	}
	count = 0
	for row := range rows {
		rows[row] = rows[row].Join(news[row])
		if count += len(rows[row]); count > maxStamps {
			return nil, malformed("root with too many stamps")
		}
	}
	return rows, nil
}
