package main

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"resonate/internal/testkit/level"
)

// otherValues has a value for each setting that the folder of the test does not have.
var otherValues = map[string]string{
	"allow-other": "true", "cache-size": "1GiB", "conflict": "copy", "discover": "true", "exclude": "x", "fresh": "true",
	"history-age": "1d", "history-size": "1GiB", "hold": "7/7%", "http": "127.0.0.1:1", "http-keys": "keys", "keep-owner": "true",
	"lazy": "true", "listen": "127.0.0.2", "lock-timeout": "7s", "log-json": "true", "log-level": "debug", "mark-locked": "true",
	"max-recv": "1MB", "max-send": "1MB", "mode": "send", "mount": "auto", "mount-readonly": "true", "partition": "readonly",
	"peer": "127.0.0.1:1", "port": "1", "publish": "local", "relay": "off", "session": "7s", "site": "berlin",
}

func TestNoFlagIsDroppedOnARunningFolder(t *testing.T) {
	level.Slow(t)
	c := newCluster(t)
	a := c.add("a")
	a.start()
	refuses := func(line, name, value string) {
		t.Helper()
		cmd := a.command(slices.Concat(strings.Fields(line), []string{"-" + name + "=" + value, "-dir", a.dir})...)
		out, _ := cmd.CombinedOutput()
		if code := cmd.ProcessState.ExitCode(); code == exitDone || !strings.Contains(string(out), "-"+name) {
			t.Errorf("%s -%s: got the exit code %d and %q, want a refusal that names the flag", line, name, code, out)
		}
	}
	const all, log = "*", "log-json log-level "
	applies := map[string]string{
		"start": all, "join": all, "config show": all, "config check": all, "service install": all,
		"invite": log + "relay", "sync": log + "peer exclude",
		"store show": log, "store check": log, "store resume": log, "store remove": log, "store create STORE": log, "store join STORE": log,
		"invite -cancel": "", "config set": "", "config -machine": "", "service status": "", "service logs": "", "service uninstall": "",
	}
	lines := slices.Sorted(maps.Keys(applies))
	for _, cmd := range commands() {
		if cmd.settings && !slices.ContainsFunc(lines, func(line string) bool { return strings.Fields(line)[0] == cmd.name }) {
			t.Errorf("%s takes the daemon's flags, and has no row", cmd.name)
		}
	}
	for _, line := range lines {
		for _, name := range settingFlags() {
			if otherValues[name] == "" {
				t.Fatalf("-%s has no value in otherValues", name)
			}
			if applies[line] != all && !slices.Contains(strings.Fields(applies[line]), name) {
				refuses(strings.Replace(line, "STORE", a.dir+"-store", 1), name, otherValues[name])
			}
		}
	}
	for _, row := range [][3]string{
		{"audit verify", "since", "1h"}, {"clients", "rights", "locks"}, {"cluster", "nodes", "5"}, {"conflicts", "keep", "mine"},
		{"invite -cancel", "ttl", "1h"}, {"lost", "force", "true"}, {"offers", "mode", "send"}, {"offers decline x", "json", "true"},
		{"service status", "follow", "true"}, {"service logs", "json", "true"}, {"unlock x", "why", "x"},
	} {
		refuses(row[0], row[1], row[2])
	}
}
