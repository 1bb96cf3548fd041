package notify

import (
	"context"
	"log/slog"
	"time"

	"resonate/internal/control"
	"resonate/internal/ui/traystate"
	"resonate/pkg/sys/sessionbus"
	"resonate/pkg/timers"
)

const pollInterval = 10 * time.Second

// Watch polls the status of one folder until ctx is done, and shows its news on the session bus at an address. The
// polls of all folders coincide, so those that share a Notifier also share a notification.
func (t *Notifier) Watch(ctx context.Context, address string, status func(context.Context) (control.Status, error), log *slog.Logger) {
	for err := ctx.Err(); err == nil; err = timers.Sleep(ctx, timers.UntilTick(pollInterval)) {
		st, err := status(ctx)
		if err != nil || !t.Note(st.Folder.Path, *traystate.AlertsOf(st), time.Now()) || timers.Sleep(ctx, GatherTime) != nil {
			continue
		}
		if err := t.notifyWithoutTray(ctx, address); err != nil {
			log.Debug("cannot show a desktop notification", "err", err)
		}
	}
}

// Close leaves the session bus, after all calls of Watch have returned. The desktop may withdraw the notifications.
func (t *Notifier) Close() { t.link.Close() }

func (t *Notifier) notifyWithoutTray(ctx context.Context, address string) error {
	bus, err := t.link.Bus(ctx, address)
	if err != nil {
		t.drop()
		return err
	}
	if bus.IsHeld(ctx, t.TrayName()) {
		t.drop()
		return nil
	}
	return t.Notify(time.Now(), func(m Message) (uint32, error) {
		return bus.Notify(ctx, sessionbus.Notification{Title: m.Title, Text: m.Text + "\nSee: resonate web -open", Replaces: m.Replaces})
	})
}
