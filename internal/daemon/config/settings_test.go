package config

import (
	"strings"
	"testing"

	"resonate/internal/ui/failure"
)

func TestOnlyRootKeepsOwners(t *testing.T) {
	for _, row := range []struct {
		keep   bool
		user   int
		wanted bool
	}{{false, 1000, true}, {false, 0, true}, {true, 0, true}, {true, 1000, false}} {
		err := (&Settings{KeepOwner: row.keep}).checkOwner(row.user)
		if (err == nil) != row.wanted {
			t.Errorf("-keep-owner=%v as user %d: %v", row.keep, row.user, err)
		}
		if err == nil {
			continue
		}
		if usage, ok := err.(failure.Usage); !ok || !strings.Contains(usage.Advice(), "as root") {
			t.Errorf("got %T with advice %q, want a usage error that says what to do", err, usage.Advice())
		}
	}
}
