package mountlock

import (
	"context"
	"slices"

	"resonate/locking"
	"resonate/locking/lockservice"
)

// This file passes a program's wait for a lock to the cluster's deadlock detection, which locking/deadlock.go
// describes.

// AwaitDeadlock is lockservice.AwaitDeadlock for paths. describe returns the path that a program waits for, and the
// paths that stay locked meanwhile.
func (m *Manager) AwaitDeadlock(ctx context.Context, describe func() (wants string, keeps []string)) bool {
	return m.Locks != nil && lockservice.AwaitDeadlock(ctx, m.Locks, func() (locking.Scope, []locking.Scope) {
		wants, keeps := describe()
		return onePath(wants), scopesOf(m.withOtherNames(keeps), false)
	})
}

// withOtherNames returns paths together with the other names that their locks cover, such as hard links.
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
