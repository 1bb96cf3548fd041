package main

import (
	"testing"

	"github.com/godbus/dbus/v5/prop"

	"resonate/internal/test/level"
)

func TestAwayOnAMeteredConnection(t *testing.T) {
	level.E2E(t)
	const name, guessedYes = "org.freedesktop.NetworkManager", uint32(3)
	bus := newFakeLogind(t)
	_, err := prop.Export(bus.conn, "/org/freedesktop/NetworkManager", prop.Map{name: {"Metered": {Value: guessedYes}}})
	bus.must(err)
	_, err = bus.conn.RequestName(name, 0)
	bus.must(err)
	runHostsWith(t, "away-metered.sh", []string{bus.env})
}
