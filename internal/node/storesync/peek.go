package storesync

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"resonate/internal/store/backend"
	"resonate/internal/store/format"
	"resonate/merkle"
)

// Peek returns the tree of the newest head that has one, for a preview. It is empty if there is no such head. Peek
// writes nothing, and does not check that the head's signer is still a member.
func Peek(ctx context.Context, b backend.Backend, keys *format.Keys) (*merkle.Tree, error) {
	_, newest, err := listHeads(ctx, b)
	if err != nil {
		return nil, err
	}
	r := reader{backend: b, keys: keys}
	var heads []*format.Head
	all := newKnowledge(keys.ID())
	var damage error
	for _, name := range newest {
		h, err := r.head(ctx, name)
		if _, skip := errors.AsType[*unreadable](err); err != nil && !skip {
			return nil, err
		}
		if damage = cmp.Or(damage, err); err == nil {
			heads = append(heads, h)
			all.addHead(h)
		}
	}
	heads = slices.DeleteFunc(heads, func(h *format.Head) bool { return len(h.Segments) == 0 || !all.isCurrent(h) })
	slices.SortFunc(heads, func(a, b *format.Head) int { return b.Time.Compare(a.Time) })
	for _, h := range heads {
		v, err := r.view(ctx, h, nil)
		if err == nil {
			return &v.tree, nil
		}
		damage = err
	}
	return new(merkle.Tree), damage
}
