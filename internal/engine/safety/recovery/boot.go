package recovery

import "crypto/rand"

// This file identifies the current boot of the machine. A daemon that did not exit cleanly compares it with the one
// that it recorded: if they differ, the machine may have lost power.

// BootID returns an identifier of the current boot. If the system has none, each call returns a new one, so that every
// unclean exit counts as a power loss.
func BootID() string {
	if id := systemID(); id != "" {
		return id
	}
	return "unknown-" + rand.Text()
}
