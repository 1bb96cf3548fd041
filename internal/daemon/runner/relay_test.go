package runner

import (
	"log/slog"
	"net/netip"
	"testing"
)

func TestPublicAddress(t *testing.T) {
	for host, want := range map[string]string{"::1": "[::1]:7300", "[::1]": "[::1]:7300", "[::1]:443": "[::1]:443", "example.net": "example.net:7300"} {
		if got := publicAddress(host, netip.MustParseAddrPort("[::]:7300"), slog.New(slog.DiscardHandler)); got != want {
			t.Errorf("%s: got %s, want %s", host, got, want)
		}
	}
}
