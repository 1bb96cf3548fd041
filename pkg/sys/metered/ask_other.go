//go:build !windows

package metered

import (
	"context"
	"errors"
	"time"

	"github.com/godbus/dbus/v5"
)

const (
	networkManager = "org.freedesktop.NetworkManager"
	askTime        = 250 * time.Millisecond // downloads wait meanwhile

	// These are values of NMMetered. NetworkManager guesses for modems, and for the hotspots of phones.
	yes, guessedYes = 1, 3
)

// ask asks NetworkManager about its primary connection.
func ask(bus string) (bool, error) {
	if bus == "" {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), askTime)
	defer cancel()
	conn, err := dbus.Connect(bus, dbus.WithContext(ctx))
	if err != nil {
		return false, err
	}
	defer conn.Close()
	var value uint32
	err = conn.Object(networkManager, "/org/freedesktop/NetworkManager").CallWithContext(ctx,
		"org.freedesktop.DBus.Properties.Get", dbus.FlagNoAutoStart, networkManager, "Metered").Store(&value)
	if errors.As(err, new(dbus.Error)) { // it does not run
		return false, nil
	}
	return value == yes || value == guessedYes, err
}
