package notices

import (
	"context"
	"log/slog"
	"time"

	"resonate/chores"
	"resonate/control"
	"resonate/internal/glance"
	"resonate/internal/leaf/sleep"
	"resonate/internal/sys/sessionbus"
)

const (
	pollInterval = 10 * time.Second
	busTime      = 30 * time.Second // for a connection and its calls
)

// Watch polls the status of one folder until ctx is done, and shows its news on the session bus at an address. The
// polls of all folders coincide, so those that share a Teller also share a notification.
func (t *Teller) Watch(ctx context.Context, address string, status func(context.Context) (control.Status, error), log *slog.Logger) {
	for err := ctx.Err(); err == nil; err = sleep.For(ctx, chores.Next(pollInterval)) {
		st, err := status(ctx)
		if err != nil || !t.Note(st.Folder.Path, *glance.NewsOf(st), time.Now()) || sleep.For(ctx, GatherTime) != nil {
			continue
		}
		if err := t.tellWithoutTray(ctx, address); err != nil {
			log.Debug("cannot show a desktop notification", "err", err)
		}
	}
}

// tellWithoutTray connects to the bus only for one notification.
func (t *Teller) tellWithoutTray(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, busTime)
	defer cancel()
	bus, err := sessionbus.Dial(ctx, address)
	if err != nil {
		t.Drop()
		return err
	}
	defer bus.Close()
	if bus.IsHeld(ctx, t.TrayName()) {
		t.Drop()
		return nil
	}
	return t.Tell(time.Now(), func(m Message) (uint32, error) {
		return bus.Notify(ctx, sessionbus.Notification{Title: m.Title, Text: m.Text + "\nSee: resonate web -open", Replaces: m.Replaces})
	})
}
