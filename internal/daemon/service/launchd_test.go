//go:build unix

package service

import (
	"encoding/xml"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// launchctlStandIn keeps the loaded agent in a file, and like launchd refuses to load it twice.
const launchctlStandIn = `#!/bin/sh
cd "$(dirname "$0")"
case "$1 $2" in
"print gui/"*/*) test -e loaded ;;
print*) test ! -e headless || { echo "Could not find domain" >&2; exit 112; } ;;
bootstrap*) test ! -e loaded || { echo "Bootstrap failed: 5" >&2; exit 5; }; cp "$3" loaded ;;
bootout*) rm loaded ;;
enable*) ;;
*) exit 64 ;;
esac
`

func TestLaunchAgent(t *testing.T) {
	bin, home := t.TempDir(), t.TempDir()
	if err := os.WriteFile(filepath.Join(bin, "launchctl"), []byte(launchctlStandIn), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	log := filepath.Join(home, "state", "host.log")
	var agent Starter = launchAgent{Home: home, Log: log}
	if err := agent.Check(t.Context()); err != nil || agent.Enabled() {
		t.Fatalf("at first: got %v, enabled %v", err, agent.Enabled())
	}
	for _, program := range []string{"/opt/resonate", "/Users/me/R&D <new>/resonate"} {
		if err := agent.Start(t.Context(), program); err != nil || !agent.Enabled() {
			t.Fatalf("start %s: got %v, enabled %v", program, err, agent.Enabled())
		}
		var loaded struct {
			Arguments []string `xml:"dict>array>string"`
			Values    []string `xml:"dict>string"`
		}
		text, _ := os.ReadFile(filepath.Join(bin, "loaded"))
		err := xml.Unmarshal(text, &loaded)
		if err != nil || !slices.Equal(loaded.Arguments, []string{program, "host"}) || !slices.Contains(loaded.Values, log) {
			t.Errorf("loaded %+v, %v, want %s host, with its log", loaded, err, program)
		}
	}
	if _, err := os.Stat(log); err != nil {
		t.Error(err)
	}
	for range 2 {
		err := agent.Remove(t.Context())
		if _, unloaded := os.Stat(filepath.Join(bin, "loaded")); err != nil || unloaded == nil || agent.Enabled() {
			t.Errorf("remove: got %v, loaded %v, enabled %v", err, unloaded == nil, agent.Enabled())
		}
	}
	_ = os.WriteFile(filepath.Join(bin, "headless"), nil, 0o600)
	if err := agent.Check(t.Context()); err == nil || !strings.Contains(err.Error(), "Could not find domain") {
		t.Errorf("without a desktop: got %v", err)
	}
}
