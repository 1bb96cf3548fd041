package members

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// A slot is the key of a statement. Of the statements with the same slot, only one is kept.
type slot struct {
	signer Key
	kind   kind
	about  [32]byte
}

func (s *Statement) slot() slot {
	at := slot{signer: s.signer, kind: s.kind}
	switch s.kind {
	case kindAdmit, kindGuest:
		at.about = s.key
	case kindForget, kindRename, kindEndGuest, kindRemoval, kindOnlyHere:
		copy(at.about[:], s.whom[:])
	case kindProfile:
	default:
		at.about = s.hash
	}
	return at
}

// replaces reports whether s is kept instead of other, which has the same slot. The newest profile and rename win, but
// the first admit and forget. The order is total, so that all nodes keep the same statement.
func (s *Statement) replaces(other *Statement) bool {
	order := cmp.Compare(s.seq, other.seq)
	if s.kind == kindProfile || s.kind == kindRename {
		order = -order
	}
	return order < 0 || order == 0 && s.hash.less(other.hash)
}

// kept holds the statements of a set. It is immutable once it is part of a view.
type kept map[slot]*Statement

// take returns v's statements merged with the acceptable ones of in: those about known nodes by known signers,
// including signers admitted within in. A bad signature from such a signer is an error. It does not modify v.
func (v *view) take(in []*Statement) (kept, error) {
	k, self := v.kept, v.self.ID()
	needless := isNeedless(slices.AppendSeq(slices.Clone(in), maps.Values(k)), v.gone, self) // not worth a verification
	waiting := make(map[ID][]*Statement)                                                     // by signer
	for _, s := range in {
		if old := k[s.slot()]; (old == nil || s.replaces(old)) && !needless(s) {
			waiting[s.by] = append(waiting[s.by], s)
		}
	}
	known := maps.Clone(v.known)
	var fresh []*Statement
	for queue := slices.Collect(maps.Keys(known)); len(queue) > 0; queue = queue[1:] {
		for _, s := range waiting[queue[0]] {
			if err := s.verify(); err != nil {
				return nil, err
			}
			fresh = append(fresh, s)
			if _, ok := known[s.whom]; s.kind == kindAdmit && !ok {
				known[s.whom] = s.key
				queue = append(queue, s.whom)
			}
		}
	}
	out := maps.Clone(k)
	for _, s := range fresh {
		if _, ok := known[s.whom]; !ok && (s.kind == kindForget || s.kind == kindRename) {
			continue
		}
		if old := out[s.slot()]; old == nil || s.replaces(old) {
			out[s.slot()] = s
		}
	}
	needless = isNeedless(slices.Collect(maps.Values(out)), goneIn(out), self)
	maps.DeleteFunc(out, func(_ slot, s *Statement) bool { return needless(s) })
	out.dropUnknown()
	return out, out.fits()
}

// dropUnknown keeps only each signer's newest statements of unknown kinds. The result does not depend on the order of
// arrival.
func (k kept) dropUnknown() {
	unknown := make(map[Key][]*Statement)
	for at, s := range k {
		if _, ok := aboutFields[at.kind]; !ok {
			unknown[at.signer] = append(unknown[at.signer], s)
		}
	}
	for _, all := range unknown {
		if len(all) <= maxUnknown {
			continue
		}
		slices.SortFunc(all, func(a, b *Statement) int {
			return cmp.Or(cmp.Compare(b.seq, a.seq), slices.Compare(a.hash[:], b.hash[:]))
		})
		for _, s := range all[maxUnknown:] {
			delete(k, s.slot())
		}
	}
}

// fits returns errFull if k exceeds the limits of a set.
func (k kept) fits() error {
	var count, size, forgets, forgetSize int
	for _, s := range k {
		count, size = count+1, size+s.size()
		if s.kind == kindForget {
			forgets, forgetSize = forgets+1, forgetSize+s.size()
		}
	}
	if count > maxStatements || size > maxMessage ||
		count-forgets > maxStatements-reservedStatements || size-forgetSize > maxMessage-reservedBytes {
		return fmt.Errorf("%w: %d statements of %d bytes in total: forget the node that filled it; if that does not help, have all nodes join again with -fresh",
			errFull, count, size)
	}
	return nil
}

// sorted returns the statements in ascending order of hash.
func (k kept) sorted() []*Statement {
	return slices.SortedFunc(maps.Values(k), func(a, b *Statement) int { return slices.Compare(a.hash[:], b.hash[:]) })
}

// encode returns the bytes that Decode reads. They are identical on all nodes with the same statements.
func (k kept) encode() []byte {
	var b []byte
	for _, s := range k.sorted() {
		b = s.append(b)
	}
	return b
}
