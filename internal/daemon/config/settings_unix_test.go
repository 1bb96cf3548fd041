//go:build unix

package config

import (
	"testing"
)

func TestFindHomes(t *testing.T) {
	env := map[string]string{"HOME": "/home/u", "XDG_STATE_HOME": "relative", "XDG_CONFIG_HOME": "/c", "XDG_RUNTIME_DIR": "run"}
	got, err := FindHomes(func(name string) string { return env[name] })
	if want := (Homes{State: "/home/u/.local/state", Config: "/c"}); err != nil || got != want {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}
