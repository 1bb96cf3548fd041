package main

import (
	"os"
	"strings"
	"testing"

	"resonate/internal/daemon/service"
	"resonate/internal/test/level"
)

// TestHostUnderSystemd moves a service into the host, and has one of the host's folders hang.
func TestHostUnderSystemd(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	u := newUserSession(t)
	const units, own = ".config/systemd/user/", "resonate@my-notes.service"
	unit := service.Host.File()
	u.put(".config/resonate/machine/settings.toml", "port = 0\nweb = 0\n")
	u.put("my+notes/a", "a")
	u.put("second/a", "a")

	// A move that fails leaves the unit. One that succeeds removes it.
	u.want(0, "resonate service install -dir my+notes -port 0")
	u.want(1, "resonate start my+notes -listen 192.0.2.1", "192.0.2.1")
	if u.property(own, "UnitFileState") != "enabled" || u.property(own, "SubState") != "running" || u.get(units+unit) != "" {
		t.Errorf("after a failed move, %s is %s, and the host's unit is %q", own, u.property(own, "SubState"), u.get(units+unit))
	}
	u.want(0, "resonate start my+notes", "removed the service "+own, "syncs in the service "+unit)
	u.want(0, "resonate start second", "syncs in the service "+unit)
	if u.get(units+service.Folder.File()) != "" || u.property(own, "ActiveState") != "inactive" {
		t.Errorf("%s is left", own)
	}
	pid := u.property(unit, "MainPID")
	if status, err := os.ReadFile("/proc/" + pid + "/status"); err != nil || !strings.Contains(string(status), "NoNewPrivs:\t0\n") {
		t.Errorf("a ProxyCommand would inherit restrictions from the host: %v\n%s", err, status)
	}
	u.want(0, "resonate service status -dir second", "^service +"+unit+`: active \(running\), enabled$`, "^host +pid "+pid, "^daemon +alone, 1 file, 1 B$")
	u.want(0, "resonate stop second")
	u.becomes(unit, "StatusText", "^1 of 2 folders running; second is stopped$")

	// A restart brings a stopped folder back. The first file that a folder receives from now on hangs it.
	u.put(units+unit+".d/soon.conf", "[Service]\nWatchdogSec=12s\nEnvironment="+envFault+"=apply.new:1:hang\n")
	u.want(0, "systemctl --user daemon-reload")
	u.want(0, "systemctl --user restart "+unit)
	u.becomes(unit, "StatusText", "^2 of 2 folders running$")
	u.put("other/b", "b")
	u.meet("my+notes", "other")
	u.becomes(unit, "StatusText", "^1 of 2 folders running; my-notes is stuck$")
	u.want(0, "resonate config set -dir second mode=send")
	u.want(5, "resonate service status -dir my+notes", "^daemon +stuck: it has not answered")
	u.want(0, "systemctl --user stop "+unit)
	if result, restarts := u.property(unit, "Result"), u.property(unit, "NRestarts"); result != "success" || restarts != "0" {
		t.Errorf("with a stuck folder the host has ended with %s, after %s restarts", result, restarts)
	}

	u.want(0, "resonate service uninstall -all", "the host is stopped and disabled", "removed .*/my-notes.toml$")
	if u.get(units+unit) != "" || strings.Contains(u.get(".config/resonate/machine/settings.toml"), "second") {
		t.Errorf("%s or its list of folders is left", unit)
	}
}
