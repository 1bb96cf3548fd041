package config

import (
	"fmt"
	"testing"

	"resonate/internal/network/machine"
)

func TestTheProxyFollowsTheSettings(t *testing.T) {
	h := Homes{State: t.TempDir(), Config: t.TempDir()}
	set := func(value string) error {
		return h.Store().UpdateSettings(func(s *machine.Settings) error { return SetMachine(s, proxyKey, value) })
	}
	for value, want := range map[string]string{
		"proxy.invalid:3128": "http://proxy.invalid:3128", "socks5://me:pw@[::1]:1080": "socks5://me:pw@[::1]:1080", "": "<nil>",
	} {
		if err := set(value); err != nil || fmt.Sprint(h.Proxy()) != want {
			t.Errorf("%q: got %v and %v, want %s", value, h.Proxy(), err, want)
		}
	}
	for _, value := range []string{"ftp://proxy.invalid", "http://proxy.invalid/proxy.pac", ":3128", "a b"} {
		if set(value) == nil {
			t.Errorf("%q was accepted", value)
		}
	}
}
