package storesync

import (
	"cmp"
	"context"
	"strings"
	"time"

	"resonate/internal/store/backend"
	"resonate/internal/store/format"
	"resonate/merkle"
)

// After a store is copied to another address, the machines at the old one would silently sync only with each other. So
// a machine that changes its address leaves a notice at the old one, and the others show a warning. A notice is an
// empty object beside the heads, which costs no extra request to find.
//
// A machine deletes its own notice wherever it sees one, because both addresses may lead to the same objects. A notice
// is not signed, so it names no address, and has no effect but the warning.

const noticePrefix = format.HeadsDir + "/moved."

// Leave writes a marker into the store at an old address, which tells the other machines that this node no longer uses
// it. dir is the node's Options.Dir, which no Store may be using.
func Leave(ctx context.Context, old backend.Backend, keys *format.Keys, self merkle.NodeID, dir string) error {
	l, err := openLocal(dir, self)
	if err != nil {
		return err
	}
	l.Collected = time.Time{} // the next round then finds what the store at the new address lacks
	if err := cmp.Or(l.save(), keys.Present(ctx, old)); err != nil {
		return err
	}
	return old.Put(ctx, noticePrefix+self.String(), nil)
}

// readNotices finds, in a listing of the heads, the notices of machines that have changed to another address.
func (s *Store) readNotices(ctx context.Context, objects []backend.Object) {
	s.departed = nil
	for _, o := range objects {
		switch node, err := merkle.ParseNodeID(strings.TrimPrefix(o.Name, noticePrefix)); {
		case err != nil:
		case node == s.self:
			_ = s.o.Backend.Delete(ctx, o.Name) // if this fails, the next listing shows it again
		default:
			s.departed = append(s.departed, node)
		}
	}
}

// noticeProblems names the members that have left this address.
func (s *Store) noticeProblems() (list []Problem) {
	for _, node := range s.departed {
		if s.views[node] != nil {
			list = append(list, Problem{
				Cause:  s.nameOf(node) + " has moved to another address of the store, so changes no longer pass between the machines",
				Remedy: "resonate store shows the address on that machine; then run here: resonate store join ADDRESS",
			})
		}
	}
	return list
}
