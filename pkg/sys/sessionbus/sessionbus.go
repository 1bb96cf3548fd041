// Package sessionbus talks to the D-Bus of a user's desktop session. It shows notifications according to the Desktop
// Notifications Specification 1.2, and lets one process at a time hold a name.
package sessionbus

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/godbus/dbus/v5"
)

// Variable names the environment variable that has the address of the bus.
const Variable = "DBUS_SESSION_BUS_ADDRESS"

const (
	application       = "resonate" // also the name of its desktop entry
	notifications     = "org.freedesktop.Notifications"
	notificationsPath = "/org/freedesktop/Notifications"
	callTime          = 10 * time.Second // for the desktop to answer
)

// A Bus is a connection. It is safe for concurrent use.
type Bus struct {
	conn    *dbus.Conn
	signals chan *dbus.Signal // after Claim
	name    string
}

// Dial connects to the bus at an address, until ctx is done or Close is called.
func Dial(ctx context.Context, address string) (*Bus, error) {
	conn, err := dbus.Connect(address, dbus.WithContext(ctx))
	if err != nil {
		return nil, fmt.Errorf("reach the desktop: %w", err)
	}
	return &Bus{conn: conn}, nil
}

// Close closes the connection, and releases its name.
func (b *Bus) Close() { b.conn.Close() }

// A Notification is plain text, whatever characters it has.
type Notification struct {
	Title, Text string
	Replaces    uint32 // the ID of an earlier one, or 0
	Clickable   bool
}

var escapeMarkup = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

// Notify shows a notification, and returns its ID.
func (b *Bus) Notify(ctx context.Context, n Notification) (id uint32, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	desktop := b.conn.Object(notifications, notificationsPath)
	var can []string
	if err := desktop.CallWithContext(ctx, notifications+".GetCapabilities", 0).Store(&can); err != nil {
		return 0, fmt.Errorf("show a notification: %w", err)
	}
	if slices.Contains(can, "body-markup") { // a title never has markup
		n.Text = escapeMarkup.Replace(n.Text)
	}
	actions := []string{}
	if n.Clickable && slices.Contains(can, "actions") {
		actions = []string{"default", "Show"}
	}
	if n.Replaces != 0 { // Plasma would not show an update of one that has expired
		desktop.CallWithContext(ctx, notifications+".CloseNotification", 0, n.Replaces) // fails if it is gone
	}
	hints := map[string]dbus.Variant{"desktop-entry": dbus.MakeVariant(application)} // or Plasma keeps no history of it
	err = desktop.CallWithContext(ctx, notifications+".Notify", 0, application, uint32(0), "", n.Title, n.Text, actions, hints, int32(-1)).Store(&id)
	if err != nil {
		return 0, fmt.Errorf("show a notification: %w", err)
	}
	return id, nil
}

// IsHeld reports whether a process is known to hold a name.
func (b *Bus) IsHeld(ctx context.Context, name string) (held bool) {
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	return b.conn.BusObject().CallWithContext(ctx, "org.freedesktop.DBus.NameHasOwner", 0, name).Store(&held) == nil && held
}

// Claim takes a name, also from another process that has claimed it. Call it at most once.
func (b *Bus) Claim(name string) error {
	b.name, b.signals = name, make(chan *dbus.Signal, 16)
	b.conn.Signal(b.signals)
	err := b.conn.AddMatchSignal(dbus.WithMatchSender(notifications), dbus.WithMatchInterface(notifications))
	if err == nil {
		_, err = b.conn.RequestName(name, dbus.NameFlagAllowReplacement|dbus.NameFlagReplaceExisting|dbus.NameFlagDoNotQueue)
	}
	if err != nil {
		return fmt.Errorf("claim %s on the session bus: %w", name, err)
	}
	return nil
}

// An Ending is what has become of a notification.
type Ending struct {
	ID      uint32
	Clicked bool   // otherwise it was closed
	Token   string // with which the program that the click starts may take the focus, or ""
}

// Listen reports each notification that is clicked or closed, also those of other programs. It returns when the
// connection has ended, or another process has taken the name of Claim.
func (b *Bus) Listen(report func(Ending)) {
	var click Ending // its token comes first
	for s := range b.signals {
		if len(s.Body) == 0 {
			continue
		}
		id, _ := s.Body[0].(uint32)
		switch s.Name {
		case notifications + ".ActivationToken":
			click.ID = id
			click.Token, _ = s.Body[len(s.Body)-1].(string)
		case notifications + ".ActionInvoked":
			if click.ID != id {
				click.Token = ""
			}
			report(Ending{id, true, click.Token})
			click = Ending{}
		case notifications + ".NotificationClosed":
			report(Ending{ID: id})
		case "org.freedesktop.DBus.NameLost":
			if s.Body[0] == b.name {
				return
			}
		}
	}
}
