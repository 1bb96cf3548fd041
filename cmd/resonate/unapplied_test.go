package main

import (
	"cmp"
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"resonate/internal/test/level"
)

// otherValues has a value for each refused flag that is no switch. The folder of the test has other ones.
var otherValues = map[string]string{
	"allow-other": "true", "cache-size": "1GiB", "conflict": "copy", "discover": "true", "exclude": "x", "fresh": "true",
	"history-age": "1d", "history-size": "1GiB", "hold": "7/7%", "http": "127.0.0.1:1", "http-keys": "keys", "keep-owner": "true",
	"lazy": "true", "listen": "127.0.0.2", "lock-timeout": "7s", "log-json": "true", "log-level": "debug", "mark-locked": "true",
	"max-recv": "1MB", "max-send": "1MB", "mode": "send", "mount": "auto", "mount-readonly": "true", "partition": "readonly",
	"peer": "127.0.0.1:1", "port": "1", "publish": "local", "relay": "off", "scan-interval": "1h", "session": "7s", "site": "berlin",
	"dir-mode": "2775", "file-mode": "0664", "path": "sub", "timeout": "1m", "ephemeral": "1m", "key": "key.pub",
	"for": "1s", "keep": "mine", "merge-cmd": "true", "name": "x", "nodes": "5", "offline": "1h", "rights": "locks", "since": "1h", "ttl": "1h", "why": "x",
}

// flagRows has a row for each command and verb, with the flags that it applies to a running folder. It refuses all
// others. SETTINGS stands for the daemon's flags, and LOG for those of the log. -yes counts as applied where nothing is
// asked. JSON is -json in a row that succeeds in this order, so that its output can be checked.
var flagRows = [][2]string{
	{"daemon", "dir SETTINGS config gitignore yes"}, {"start", "dir SETTINGS all gitignore yes"}, {"join ADDRESS CODE", "dir SETTINGS gitignore no-daemon yes"},
	{"invite", "dir JSON LOG cancel ephemeral gitignore read-only relay reusable ttl v"}, {"invite -cancel", "dir JSON cancel only v"},
	{"sync", "dir json LOG dry-run exclude gitignore peer timeout yes"}, {"sync -dry-run", "dir json LOG dry-run exclude mode peer timeout yes"},
	{"service install", "dir SETTINGS all gitignore name"}, {"service uninstall", "dir all name"},
	{"service status", "dir json all name"}, {"service logs", "dir all follow name"},
	{"config show", "dir JSON SETTINGS machine"}, {"config check", "dir JSON SETTINGS machine"},
	{"config set", "dir gitignore machine"}, {"config -machine", "dir JSON machine"},
	{"store show", "dir json LOG yes"}, {"store check", "dir json LOG yes"}, {"store resume", "dir LOG yes"}, {"store remove", "dir LOG yes"},
	{"store create STORE", "dir LOG gitignore yes"}, {"store join STORE", "dir LOG gitignore yes"},
	{"select list", "dir JSON"}, {"select only sub", "dir JSON"}, {"select remove sub", "dir JSON"}, {"select add sub", "dir JSON"},
	{"select none", "dir JSON"}, {"select all", "dir JSON"},
	{"ignore list", "dir JSON gitignore remove"}, {"ignore add x", "dir JSON remove"}, {"ignore remove x", "dir JSON remove"},
	{"pause", "dir JSON all for"}, {"resume", "dir JSON all"}, {"pin", "dir JSON"}, {"unpin x", "dir json"},
	{"status", "dir JSON all check v"}, {"why sub", "dir JSON v"}, {"tree", "dir JSON deleted depth"}, {"check", "dir JSON read repair"},
	{"web", "at open port sign-out"}, {"web -sign-out", "sign-out"}, {"tray", "if-folders"}, {"version", "JSON"},
	{"audit list", "dir JSON since"}, {"audit verify", "dir JSON"}, {"history list", "dir JSON local v"}, {"restore x", "dir json at"},
	{"held list", "dir JSON"}, {"held approve", "dir JSON"}, {"held revert", "dir JSON"}, {"lost list", "dir JSON"}, {"lost accept", "dir JSON force"},
	{"conflicts list", "dir JSON"}, {"conflicts show x", "dir json"}, {"conflicts diff x", "dir"}, {"conflicts resolve x", "dir json keep merge-cmd"},
	{"machines list", "JSON yes"}, {"machines rename x y", "json yes"}, {"machines address x none", "json yes"},
	{"machines remove x", "json yes"}, {"machines keep x", "json yes"},
	{"peers list", "dir JSON yes"}, {"peers id", "dir JSON yes"}, {"peers forget x", "dir json yes"}, {"peers rename x y", "dir json yes"},
	{"peers trust x", "dir json gitignore yes"},
	{"offer x", "dir json all full gitignore read-only"}, {"offers list", "dir JSON yes"}, {"offers decline x", "dir yes"}, {"offers withdraw x", "dir yes"},
	{"offers accept x", "dir all cache-size exclude gitignore history-age history-size lazy mode mount yes"},
	{"lock sub", "dir JSON name offline permits shared ttl wait why"}, {"lock sub -- true", "dir name permits rollback shared ttl wait why"},
	{"locks list", "dir JSON"}, {"unlock sub", "dir JSON force name"}, {"unlock sub -force", "dir json force name why"},
	{"cluster status", "dir JSON yes"}, {"cluster take-over", "dir json yes"}, {"cluster run", "dir http nodes yes"},
	{"clients add x", "dir JSON rights"}, {"clients list", "dir JSON"}, {"clients revoke x", "dir JSON"},
	{"devices add x", "dir JSON gitignore key read-only ttl"}, {"devices list", "dir JSON"}, {"devices remove x", "dir JSON"},
	{"wait", "dir majority timeout"}, {"events", "dir since"}, {"on-change -- true", "dir"}, {"selftest", "dir json for"},
	{"hooks add x -- true", "dir JSON path timeout"}, {"hooks list", "dir JSON"}, {"hooks remove x", "dir JSON"},
	{"elect x -- true", "dir ttl why"}, {"run-once x -- true", "dir for wait why"},
	{"stop", "dir all"}, {"leave", "dir json yes"}, {"remove", "dir json yes"}, {"forget-folder", "dir json yes"},
	{"host", "supervise"}, {"demo", "for"}, {"serve", "dir list one-pass stdio streams"}, {"witness", "LOG discover fresh listen peer port relay session"},
	{"relay", "LOG host listen max-connections max-nodes max-rate metrics state"},
}

func TestNoFlagIsDroppedOnARunningFolder(t *testing.T) {
	level.Slow(t)
	a := newCluster(t).add("a")
	if err := os.Mkdir(filepath.Join(a.dir, "sub"), 0o755); err != nil {
		t.Fatal(err)
	}
	a.start(envLocks + "=" + clusterLocks)
	if out, err := a.command("wait", "-dir", a.dir).CombinedOutput(); err != nil {
		t.Fatalf("wait: %v: %s", err, out)
	}
	expand := strings.NewReplacer("SETTINGS", strings.Join(settingFlags(), " "), "LOG", "log-json log-level", "JSON", "json")
	covered := map[string]bool{}
	for _, row := range flagRows {
		words, applied := strings.Fields(strings.Replace(row[0], "STORE", a.dir+"-store", 1)), strings.Fields(expand.Replace(row[1]))
		covered[words[0]], covered[strings.Join(words[:min(len(words), 2)], " ")] = true, true
		cmd, _ := find(commands(), words[0])
		set := flagSetOf(cmd)
		with := func(arg string) *exec.Cmd {
			args := []string{words[0], arg}
			if set.Lookup("dir") != nil {
				args = append(args, "-dir", a.dir)
			}
			return a.command(append(args, words[1:]...)...)
		}
		set.VisitAll(func(f *flag.Flag) {
			if slices.Contains(applied, f.Name) {
				return
			}
			run := with("-" + f.Name + "=" + cmp.Or(otherValues[f.Name], "true"))
			out, _ := run.CombinedOutput()
			if code := run.ProcessState.ExitCode(); code == exitDone || !strings.Contains(string(out), "-"+f.Name) || strings.Contains(string(out), "invalid") {
				t.Errorf("%s -%s: got the exit code %d and %q, want a refusal that names the flag", row[0], f.Name, code, out)
			}
		})
		if strings.Contains(row[1], "JSON") {
			if out, err := with("-json").Output(); err != nil || !json.Valid(out) {
				t.Errorf("%s -json: got %q, %v, want JSON", row[0], out, err)
			}
		}
	}
	for _, cmd := range commands() {
		flagSetOf(cmd).VisitAll(func(f *flag.Flag) {
			if !covered[cmd.name] || slices.ContainsFunc(cmd.verbs, func(verb string) bool { return !covered[cmd.name+" "+verb] }) {
				t.Fatalf("%s has the flag -%s, and it or one of its verbs has no row", cmd.name, f.Name)
			}
		})
	}
}

func flagSetOf(cmd command) *flag.FlagSet {
	set, _ := cmd.prepare(console{Env: func(string) string { return "" }})
	return set
}
