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

func TestTypedHistoryLimits(t *testing.T) {
	for _, row := range []struct{ key, value, want string }{
		{"history-age", "6m", "write 180d"},
		{"history-age", "0.5h", "at least 1h"},
		{"history-age", "1h", ""},
		{"history-age", "0", ""},
		{"history-size", "50", "write 50GiB"},
		{"history-size", " 1.5 ", "write 1.5GiB"},
		{"history-size", "50B", ""},
		{"history-size", "0", ""},
		{"session", "6m", ""},
	} {
		err := CheckTyped(row.key, row.value)
		if (err == nil) != (row.want == "") || err != nil && !strings.Contains(err.Error(), row.want) {
			t.Errorf("%s=%s: got %v, want %q", row.key, row.value, err, row.want)
		}
	}
}
