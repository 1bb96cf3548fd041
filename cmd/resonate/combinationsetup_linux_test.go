package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/control"
	"resonate/internal/test/level"
)

// The ways in which a machine meets the first one.
const (
	byPort  = "port"
	byRelay = "relay"
	byLogin = "login" // the first machine logs in to it
	byStore = "store"
)

// features are what is drawn for one machine of a combination.
type features struct {
	mode, transport string
	mounts, lazy    bool
	ignores         bool // names that end in .private
	hosted          bool // it runs in "resonate host"
	stores          bool // it has joined the store, whatever its transport
	distant         bool // its line has 40 ms and 20 Mbit/s
	old             bool // it begins with -old-release
}

// drawFeatures draws three machines, and leaves out what the manual excludes. The first passes everything on, so it is
// two-way, and has all files.
func drawFeatures(r *rand.Rand, withOld bool) []features {
	oneIn := func(n int) bool { return r.IntN(n) == 0 }
	all := make([]features, 3)
	for i := range all {
		f := &all[i]
		*f = features{
			mode:      []string{"both", "both", "both", "receive", "send"}[r.IntN(5)],
			transport: []string{byPort, byPort, byRelay, byLogin, byStore}[r.IntN(5)],
			mounts:    oneIn(2), lazy: oneIn(2), ignores: oneIn(3), hosted: oneIn(2), stores: oneIn(4), distant: oneIn(2), old: oneIn(4),
		}
		if i == 0 {
			f.mode, f.transport, f.lazy, f.ignores = "both", byPort, false, false
		}
		f.stores = f.stores || f.transport == byStore
		all[0].stores = all[0].stores || f.stores
	}
	if !slices.ContainsFunc(all[1:], func(f features) bool { return f.transport != byStore && f.mode != "send" }) {
		for i := range all { // "resonate wait" fails if all connected peers are send-only
			if all[i].transport != byStore {
				all[i].mode = "both"
			}
		}
	}
	for i := range all {
		f := &all[i]
		f.old = f.old && withOld && !f.stores
		f.old = f.old && (f.transport != byLogin || f.mode == "both") // its logins are always two-way
		f.mounts = f.mounts && !f.old && f.transport != byLogin       // a temporary node has no mount
		f.lazy = f.lazy && f.mounts && !f.stores && f.mode == "both"
		f.hosted = f.hosted && !f.mounts && !f.old
	}
	return all
}

// A combination is some machines with different features that share a folder.
type combination struct {
	*storeWorld
	machines []*station
	network  string // the first three parts of their addresses on loopback
	relay    string
}

// A station is a machine with a home directory of its own.
type station struct {
	*daemon
	features
	w       *combination
	home    string
	address string
	relayed string   // the address of the relay, over its line
	setting []string // the lines of its configuration file
	stopped bool
	thawed  sync.WaitGroup
}

var combinations atomic.Int32

func newCombination(t *testing.T, drawn []features) *combination {
	if !level.CanMount() {
		level.Unable(t, "needs /dev/fuse, and root or fusermount3")
	}
	w := &combination{storeWorld: newStoreWorld(t, ""), network: fmt.Sprintf("127.%d.%d", 1+os.Getpid()%250, combinations.Add(1)%250)}
	for i, f := range drawn {
		w.machines = append(w.machines, w.newStation(string(rune('a'+i)), fmt.Sprintf("%s.%d", w.network, i+1), f))
	}
	first := w.machines[0]
	for _, m := range w.machines[1:] {
		switch m.transport {
		case byLogin:
			first.set("peer", fmt.Sprintf("ssh://%s%s", m.name, m.dir))
		case byRelay:
			first.set("relay", w.relayFor(first))
			m.set("relay", w.relayFor(m))
		}
	}
	if first.stores {
		w.phrase = strings.TrimSpace(first.command("store", "create", w.address, "-yes"))
	}
	first.boot()
	for _, m := range w.machines[1:] {
		m.meet(first)
	}
	w.synchronize()
	return w
}

func (w *combination) newStation(name, ip string, f features) *station {
	m := &station{daemon: w.add(name), features: f, w: w, home: filepath.Join(w.root, name+"-home"), address: ip + ":7373", stopped: true}
	m.bare, m.args = true, []string{"-config", "shared"}
	m.setting = []string{fmt.Sprintf("dir = %q\nmode = %q\nhold = \"off\"\nlog-level = \"debug\"", m.dir, f.mode)}
	if f.ignores {
		m.setting = append(m.setting, `exclude = ["*.private"]`)
	}
	if f.mounts {
		m.setting = append(m.setting, fmt.Sprintf("mount = %q\nlazy = %t", m.mount(), f.lazy))
		w.t.Cleanup(func() {
			m.kill()
			_ = unix.Unmount(m.mount(), unix.MNT_DETACH) // it may be unmounted already
		})
	}
	listen := fmt.Sprintf("listen = %q\nport = 7373\n", ip)
	if f.hosted {
		m.args = []string{"host"}
		m.write(".config/resonate/machine/settings.toml", listen+"web = 0\nfolders = [\"shared\"]\n")
	} else {
		m.setting = append(m.setting, listen)
	}
	// The stand-in for ssh runs the last argument in the home of the machine that the one before it names.
	m.write("bin/ssh", fmt.Sprintf("#!/bin/sh\nshift $(($# - 2))\nHOME=%s/$1-home\nPATH=$HOME/bin:$PATH exec sh -c \"$2\"\n", w.root))
	m.install(f.old)
	m.create()
	w.t.Cleanup(m.thawed.Wait)
	return m
}

// create makes the folder, by running its daemon once.
func (m *station) create() {
	args := m.args
	m.args = []string{"-config", "shared", "-listen", m.ip(), "-port", "7373"}
	m.boot()
	m.halt()
	m.args = args
}

func (m *station) halt() {
	m.stop()
	m.stopped = true
}

func (m *station) ip() string { return strings.TrimSuffix(m.address, ":7373") }

// hasDaemon reports whether a daemon may be started. The login of the earlier release would not yield the folder to it.
func (m *station) hasDaemon() bool { return !m.old || m.transport != byLogin }

func (m *station) write(name, text string) {
	name = filepath.Join(m.home, name)
	m.w.must(errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o700)))
}

// install makes the earlier release, or this test binary, the machine's program.
func (m *station) install(old bool) {
	exe, err := os.Executable()
	m.w.must(err)
	if old {
		exe = *oldRelease
	}
	m.program = filepath.Join(m.home, "bin", "resonate")
	m.w.must(errors.Join(os.Symlink(exe, m.program+".new"), os.Rename(m.program+".new", m.program)))
}

func (m *station) upgrade() { m.install(false) }

// set sets a key of the configuration, or adds to it if it is a list.
func (m *station) set(key, value string) {
	for i, line := range m.setting {
		if strings.HasPrefix(line, key+" = ") {
			m.setting[i] = strings.Replace(line, "[", fmt.Sprintf("[%q, ", value), 1)
			return
		}
	}
	if key == "peer" {
		m.setting = append(m.setting, fmt.Sprintf("peer = [%q]", value))
	} else {
		m.setting = append(m.setting, fmt.Sprintf("%s = %q", key, value))
	}
}

func (m *station) configure() {
	m.write(".config/resonate/shared.toml", strings.Join(m.setting, "\n")+"\n")
}

func (m *station) variables() []string {
	return []string{
		"HOME=" + m.home, "XDG_STATE_HOME=", "XDG_CONFIG_HOME=", "PATH=" + m.home + "/bin:" + os.Getenv("PATH"), envLocks + "=" + clusterLocks,
	}
}

// view returns the directory in which the machine's user works.
func (m *station) view() string {
	if m.mounts {
		return m.mount()
	}
	return m.dir
}

func (m *station) boot() {
	m.configure()
	m.start(m.variables()...)
	m.stopped = false
	m.w.until(time.Minute, func() error {
		_, err := os.Stat(filepath.Join(m.view(), ".resonate", "marker"))
		return err
	})
}

// command runs the machine's program on its folder, and returns the output. It must succeed.
func (m *station) command(args ...string) string {
	m.w.t.Helper()
	var errs strings.Builder
	cmd := exec.CommandContext(m.w.t.Context(), m.program, append(args, "-dir", m.dir)...)
	cmd.Env, cmd.Stdin, cmd.Stderr = append(m.environment(), m.variables()...), strings.NewReader(m.w.phrase), &errs
	out, err := cmd.Output()
	if behind := args[0] == "store" && cmd.ProcessState.ExitCode() == 3; err != nil && !behind { // its daemon catches up
		m.w.t.Fatalf("%s on %s: %v\n%s%s", args, m.name, err, out, errs.String())
	}
	return string(out)
}

// meet pairs the machine with the first one, and starts it.
func (m *station) meet(first *station) {
	if m.transport == byPort || m.transport == byRelay {
		var invitation control.Invitation
		m.w.must(json.Unmarshal([]byte(first.command("invite", "-json")), &invitation))
		address := first.address
		address = m.through(address)
		if m.transport == byRelay {
			address = m.w.relayFor(m)
		}
		m.configure()
		m.command("join", address, invitation.Code, "-yes", "-no-daemon", "-listen", m.ip())
	}
	if m.stores {
		m.command("store", "join", m.w.address, "-yes")
	}
	if m.hasDaemon() {
		m.boot()
	}
}

// through returns the address at which the machine reaches another over its line.
func (m *station) through(address string) string {
	if !m.distant {
		return address
	}
	return startProxy(m.w.t.(*testing.T), distance{40 * time.Millisecond, 20e6 / 8}, address)
}

var relayAddress = regexp.MustCompile(`relay://\S+`)

// relayFor starts the relay if that has not happened, and returns its address for a machine.
func (w *combination) relayFor(m *station) string {
	at := w.network + ".100:7300"
	if w.relay == "" {
		d := w.add("relay")
		d.bare, d.args = true, []string{"relay", "-listen", at, "-host", at}
		d.launch()
		w.until(time.Minute, func() error {
			if w.relay = relayAddress.FindString(d.lastLines(100)); w.relay == "" {
				return errors.New("the relay has not printed its address")
			}
			return nil
		})
	}
	m.relayed = cmp.Or(m.relayed, strings.Replace(w.relay, at, m.through(at), 1))
	return m.relayed
}
