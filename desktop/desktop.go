// Package desktop shows desktop notifications for what needs prompt attention, such as conflicts, changes that are held
// for approval, and a full disk. It is for programs that run one folder themselves: the rules are in internal/notices.
package desktop

import (
	"context"
	"log/slog"

	"resonate/control"
	"resonate/internal/notices"
)

// A Source is the part of a daemon that Watch polls.
type Source interface {
	Status(ctx context.Context) (control.Status, error)
	CountConflicts(ctx context.Context) (int, error)
}

// Watch shows notifications for new problems in the folder called name, until ctx ends. bus is the address of the D-Bus
// session bus.
func Watch(ctx context.Context, bus, name string, d Source, log *slog.Logger) {
	notices.NewTeller("").Watch(ctx, bus, func(ctx context.Context) (control.Status, error) {
		st, err := d.Status(ctx)
		if st.Folder.Path = name; err == nil {
			st.Conflicts, err = d.CountConflicts(ctx)
		}
		return st, err
	}, log)
}
