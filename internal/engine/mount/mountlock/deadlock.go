package mountlock

import (
	"context"
	"slices"

	"resonate/locking"
	"resonate/locking/lockservice"
)

// AwaitDeadlock is lockservice.AwaitDeadlock for paths. The lock of a kept file may cover its other names, too.
func (m *Manager) AwaitDeadlock(ctx context.Context, describe func() (wants string, keeps []string)) bool {
	return m.Locks != nil && lockservice.AwaitDeadlock(ctx, m.Locks, func() (locking.Scope, []locking.Scope) {
		wants, keeps := describe()
		return onePath(wants), scopesOf(m.withOtherNames(keeps), false)
	})
}

func (m *Manager) withOtherNames(paths []string) []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	names := slices.Clone(paths)
	for _, h := range m.programs {
		if len(h.scopes) > 1 && slices.Contains(paths, h.path) {
			for _, s := range h.scopes {
				names = append(names, s.Path)
			}
		}
	}
	return names
}
