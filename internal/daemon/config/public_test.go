package config

import (
	"strings"
	"testing"
)

func TestPublicSetting(t *testing.T) {
	const valid = "auto auto,home.example.net home.example.net:7373 203.0.113.7:1 [2001:db8::1]:7373"
	for _, text := range strings.Fields(valid) {
		var p publicAddress
		if err := p.Set(text); err != nil || p.String() != text {
			t.Errorf("%s: got %q, %v", text, &p, err)
		}
	}
	const invalid = "off true 7373 auto, auto,a:1 auto,a,b a,b:1 a:0 a:65536 :1 "
	for _, text := range strings.Fields(invalid + strings.Repeat("a", 300) + ":1") {
		if new(publicAddress).Set(text) == nil {
			t.Errorf("%s was accepted", text)
		}
	}
}
