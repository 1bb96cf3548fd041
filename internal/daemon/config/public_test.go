package config

import (
	"strings"
	"testing"
)

func TestPublicSetting(t *testing.T) {
	for _, text := range strings.Fields("auto auto,home.example.net home.example.net:7373 203.0.113.7:1 [2001:db8::1]:7373") {
		var p publicAddress
		if err := p.Set(text); err != nil || p.String() != text {
			t.Errorf("%s: got %q, %v", text, &p, err)
		}
	}
	for _, text := range strings.Fields("off true 7373 auto, auto,a:1 auto,a,b a,b:1 a:0 a:65536 :1 " + strings.Repeat("a", 300) + ":1") {
		if new(publicAddress).Set(text) == nil {
			t.Errorf("%s was accepted", text)
		}
	}
}
