package main

import (
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"resonate/internal/daemon/config"
	"resonate/internal/engine/inspect/dryrun"
	"resonate/internal/test/level"
)

// protectingSettings are the settings that say what is done to a folder's files, each with a value that is not its
// default, and the option of the replica in which that must arrive.
var protectingSettings = []struct{ key, literal, option string }{
	{"mode", `"receive"`, "Mode=receive"},
	{"history-age", `"365d"`, "HistoryAge=8760h0m0s"},
	{"history-size", `"1TB"`, "HistorySize=1000000000000"},
	{"hold", `"3/10%"`, "Burst=3/0.1"},
	{"conflict", `"copy"`, "Policy=copy"},
	{"keep-owner", "true", "KeepOwner=true"},
	{"lazy", "true", "Lazy=true"},
	{"cache-size", `"1MB"`, "CacheSize=1000000"},
	{"file-mode", `"0664"`, "FileMode=664"},
	{"dir-mode", `"2775"`, "DirMode=2775"},
	{"exclude", `"/private"`, ""}, // arrives in the node's own patterns
}

// An opener is one way to open the folder ~/d. It may leave a process running.
type opener struct {
	name string
	open func(u *pageUser)
}

func openers(address, code string) []opener {
	runs := func(args ...string) func(*pageUser) {
		return func(u *pageUser) { _ = u.command(args...).Run() } // most fail for lack of a peer, once the node is open
	}
	stays := func(args ...string) func(*pageUser) { return func(u *pageUser) { u.background(args...) } }
	all := []opener{
		{"-dir", stays("-dir", "d", "-port", "0")},
		{"-config", stays("-config", "d")},
		{"start", runs("start", "d")},
		{"start -all", runs("start", "-all")},
		{"invite", stays("invite", "d")},
		{"join", runs("join", address, code, "-dir", "d")},
		{"sync", runs("sync", "d")},
		{"sync -fresh", runs("sync", "d", "-fresh")},
		{"serve", runs("serve", "-stdio", "-dir", "d")},
		{"page start", func(u *pageUser) { u.do("POST start", nil, "path", "d") }},
		{"page join", func(u *pageUser) { u.try("POST join", nil, "path", "d", "address", address, "code", code) }},
	}
	for _, args := range [][]string{{"held"}, {"conflicts"}, {"history"}, {"restore", "f"}, {"peers"}, {"why", "f"}} {
		all = append(all, opener{args[0], func(u *pageUser) {
			runs("sync", "d")(u)
			u.forgetOptions()
			runs(append(args, "-dir", "d")...)(u)
		}})
	}
	return all
}

// background runs a command until the test ends, and returns when the folder ~/d has a node.
func (u *pageUser) background(args ...string) {
	u.t.Helper()
	cmd := u.command(args...)
	if err := cmd.Start(); err != nil {
		u.t.Fatal(err)
	}
	u.t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // it may be stopped already
		_ = cmd.Wait()
	})
	u.status("d")
}

func (u *pageUser) must(args ...string) string {
	u.t.Helper()
	out, err := u.command(args...).CombinedOutput()
	if err != nil {
		u.t.Fatalf("%q: %v: %s", args, err, out)
	}
	return string(out)
}

func (u *pageUser) forgetOptions() { u.write(optionsFile, "") }

// records are the ways in which the folder ~/d gets the protecting settings.
var records = map[string]func(u *pageUser){
	"file": func(u *pageUser) {
		u.must("ignore", "-dir", "d", "*.o") // creates the node
		u.write(".config/resonate/d.toml", protectingFile("d"))
	},
	"file of a renamed folder": func(u *pageUser) {
		err := os.Rename(u.path("d"), u.path("old"))
		u.must("ignore", "-dir", "old", "*.o")
		u.write(".config/resonate/d.toml", protectingFile("old"))
		if err = errors.Join(err, os.Rename(u.path("old"), u.path("d"))); err != nil {
			u.t.Fatal(err)
		}
	},
	"lost file": func(u *pageUser) {
		u.write(".config/resonate/d.toml", protectingFile("d"))
		u.background("-config", "d")
		u.must("stop", "d")
		u.write(".config/resonate/d.toml", "")
	},
	"flags": func(u *pageUser) {
		args := []string{"-dir", "d", "-port", "0", "-listen", "127.0.0.1", "-mount", "auto"}
		for _, s := range protectingSettings {
			args = append(args, "-"+s.key+"="+strings.Trim(s.literal, `"`))
		}
		u.background(args...)
		u.must("stop", "d")
	},
}

func protectingFile(dir string) string {
	text := "dir = '~/" + dir + "'\nport = 0\nlisten = '127.0.0.1'\nmount = 'auto'\n"
	for _, s := range protectingSettings {
		text += s.key + " = " + s.literal + "\n"
	}
	return text
}

// notApplicable lists the combinations in which the folder is not opened with its record.
var notApplicable = map[[2]string]string{
	{"flags", "-dir"}:                          "its flags replace the last daemon's",
	{"lost file", "-dir"}:                      "its flags replace the last daemon's",
	{"lost file", "-config"}:                   "the file is empty",
	{"flags", "-config"}:                       "there is no file",
	{"file of a renamed folder", "-config"}:    "it names the old path",
	{"file of a renamed folder", "start -all"}: "it lists the folder as missing",
}

// TestEveryOpenerKeepsTheRules opens a folder in every way, and looks at what its node was given.
func TestEveryOpenerKeepsTheRules(t *testing.T) {
	level.E2E(t)
	needRoot(t) // for keep-owner and the mount
	t.Parallel()
	var keys []string
	for _, s := range protectingSettings {
		keys = append(keys, s.key)
	}
	for _, key := range config.Keys() {
		if config.IsRule(key) != slices.Contains(keys, key) {
			t.Errorf("%s: is a rule: %v, but the table says otherwise", key, config.IsRule(key))
		}
	}
	inviter := newPageUser(t)
	inviter.serve("d", "-port", "0")
	address, code := inviter.invite("d")
	inviter.must("invite", "d", "-cancel")
	for record, prepare := range records {
		t.Run(record+"/preview", func(t *testing.T) {
			u := newPageUser(t)
			u.write("d/f", "text")
			prepare(u)
			u.listsWithProtectingSettings()
		})
		for _, o := range openers(address, code) {
			if notApplicable[[2]string{record, o.name}] != "" {
				continue
			}
			t.Run(record+"/"+o.name, func(t *testing.T) {
				u := newPageUser(t)
				u.write("d/f", "text")
				prepare(u)
				u.forgetOptions()
				o.open(u)
				u.hasProtectingSettings()
			})
		}
	}
}

func (u *pageUser) hasProtectingSettings() {
	u.t.Helper()
	options, _ := os.ReadFile(u.path(optionsFile))
	for _, s := range protectingSettings {
		if s.option != "" && !slices.Contains(strings.Fields(string(options)), s.option) {
			u.t.Errorf("%s = %s: the node was opened with %q, want %s", s.key, s.literal, options, s.option)
		}
	}
	if got := u.must("ignore", "-dir", "d"); !strings.Contains(got, "/private") {
		u.t.Errorf("exclude: got the patterns %q, want /private", got)
	}
}

// listsWithProtectingSettings checks the listing for a dry run, which opens no node.
func (u *pageUser) listsWithProtectingSettings() {
	u.t.Helper()
	list, err := dryrun.Read(io.NopCloser(strings.NewReader(u.must("serve", "-list", "-dir", "d"))))
	if err != nil {
		u.t.Fatal(err)
	}
	if n := list.Node; list.Mode != "receive" || n.Policy.String() != "copy" || !n.Lazy || !strings.Contains(string(n.Patterns), "/private") {
		u.t.Errorf("got a listing of mode %s with %+v, want the folder's rules", list.Mode, n)
	}
}
