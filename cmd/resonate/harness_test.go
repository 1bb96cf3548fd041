package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"resonate/cmd/resonate/internal/localnodes"
	"resonate/fusefs/incidents"
	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/test/safety"
	"resonate/internal/test/settle"
	"resonate/pkg/sys/process"
)

// scratch returns a directory that is removed at the end: in memory where there is such a place, because tests make and
// delete many files and a path to a socket must be short.
func scratch(t testing.TB) string {
	if runtime.GOOS == "windows" { // under Wine, /dev/shm exists but is not an absolute path
		return t.TempDir()
	}
	dir, err := os.MkdirTemp("/dev/shm", "resonate-test-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// A cluster is some daemons of one user.
type cluster struct {
	t       testing.TB
	root    string
	daemons []*daemon
	revive  func() // called while waiting, to restart daemons that are meant to die; may be nil

	incidents []string // see expectIncidents
}

func newCluster(t testing.TB) *cluster { return &cluster{t: t, root: scratch(t)} }

// A daemon is a folder and, while it runs, the process that keeps it: this test binary, executed again.
type daemon struct {
	c     *cluster
	name  string
	dir   string
	log   string
	port  int // 0 until it has run
	peers []*daemon
	args  []string
	env   []string // for the next start only
	bare  bool     // its settings are args alone
	in    string   // the network namespace of its machine; "": that of the test
	host  string   // its address for others; "": loopback

	program string // the executable of another release; "": this test binary
	state   string // its XDG_STATE_HOME; "": that of the cluster

	maxFiles     int  // its limit of open files; 0: that of the test
	sharesMounts bool // it has a network of its own, and the mounts of the test

	mu     sync.Mutex // guards what follows: a test may kill a daemon while another goroutine asks it
	cmd    *exec.Cmd
	ended  chan struct{} // closed when the process has
	client *control.Client
}

// add makes a folder whose daemon will have the given peers, which must have run by the time that it starts.
func (c *cluster) add(name string, peers ...*daemon) *daemon {
	c.t.Helper()
	d := &daemon{c: c, name: name, dir: filepath.Join(c.root, name), log: filepath.Join(c.root, name+".log"), peers: peers}
	if err := os.Mkdir(d.dir, 0o755); err != nil {
		c.t.Fatal(err)
	}
	c.daemons = append(c.daemons, d)
	c.t.Cleanup(d.cleanup)
	return d
}

// environment is that of all daemons of the cluster: what this process has, but with homes and keys of their own.
func (d *daemon) environment() []string {
	var env []string
	for _, e := range os.Environ() {
		if !strings.HasPrefix(e, "RESONATE_") && !strings.HasPrefix(e, "DBUS_") { // and no notifications reach the developer's desktop
			env = append(env, e)
		}
	}
	env = append(env, "HOME="+d.c.root, "XDG_STATE_HOME="+cmp.Or(d.state, d.c.root+"/state"), "XDG_CONFIG_HOME="+d.c.root+"/config",
		"XDG_RUNTIME_DIR="+d.c.root+"/run", "GORACE=atexit_sleep_ms=0", "DBUS_SYSTEM_BUS_ADDRESS=disabled:")
	return append(env, d.env...)
}

// launch starts the daemon, and does not wait for it to answer. env is added to its environment.
func (d *daemon) launch(env ...string) {
	d.c.t.Helper()
	d.env = env
	exe, err := os.Executable()
	if err != nil {
		d.c.t.Fatal(err)
	}
	log, err := os.OpenFile(d.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		d.c.t.Fatal(err)
	}
	defer log.Close()
	cmd := exec.Command(cmp.Or(d.program, exe), "-dir", d.dir, "-port", strconv.Itoa(d.lastPort()), "-hold", "off", "-log-level", "debug")
	if d.bare {
		cmd.Args = cmd.Args[:1]
	}
	cmd.Args[0] = "resonate" // by this name the test binary is the program
	for _, p := range d.peers {
		cmd.Args = append(cmd.Args, "-peer", fmt.Sprintf("%s:%d", cmp.Or(p.host, "127.0.0.1"), p.lastPort()))
	}
	cmd.Args = append(cmd.Args, d.args...)
	if d.in != "" {
		enter := []string{"ip", "netns", "exec", d.in}
		if d.sharesMounts {
			enter = []string{"nsenter", "--net=/run/netns/" + d.in}
		}
		cmd = exec.Command(enter[0], slices.Concat(enter[1:], []string{cmp.Or(d.program, d.c.program(exe))}, cmd.Args[1:])...)
	}
	if d.maxFiles > 0 {
		limit := []string{"-c", `ulimit -n "$0" && exec "$@"`, strconv.Itoa(d.maxFiles), d.c.program(exe)}
		cmd = exec.Command("sh", append(limit, cmd.Args[1:]...)...)
	}
	cmd.Env, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = d.environment(), log, log, process.Background.Attributes()
	if err := cmd.Start(); err != nil {
		d.c.t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = cmd.Wait()
	}()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cmd, d.ended = cmd, ended
}

// lastPort returns the port that the daemon had last.
func (d *daemon) lastPort() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.port
}

// program returns a path by which the test binary is the program, wherever it is executed.
func (c *cluster) program(exe string) string {
	link := filepath.Join(c.root, "resonate")
	if err := os.Symlink(exe, link); err != nil && !errors.Is(err, fs.ErrExist) {
		c.t.Fatal(err)
	}
	return link
}

// start starts the daemon and waits until it answers.
func (d *daemon) start(env ...string) {
	d.c.t.Helper()
	for try := 0; ; try++ {
		d.launch(env...)
		if d.answers() {
			return
		}
		// While it was down, its port may have served for somebody's connection.
		if try == maxStarts || !strings.Contains(d.lastLines(3), "is in use") {
			d.c.t.Fatalf("%s ended instead of answering:\n%s", d.name, d.lastLines(20))
		}
	}
}

// maxStarts is how often a daemon is restarted if its port is in use.
const maxStarts = 50

// answers waits until the daemon answers. It returns false if the daemon ends before.
func (d *daemon) answers() bool {
	d.c.t.Helper()
	up := false
	d.c.until(time.Minute, func() error {
		select {
		case <-d.ended:
			return nil
		default:
		}
		err := d.connect()
		up = err == nil
		return err
	})
	return up
}

// connect makes the client of a daemon that is up.
func (d *daemon) connect() error {
	socket, err := folder.ControlSocket(d.dir)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	client, err := control.Dial(ctx, socket)
	if err != nil {
		return err
	}
	s, err := client.Status(ctx)
	d.mu.Lock()
	defer d.mu.Unlock()
	if err == nil && (s.PID != d.cmd.Process.Pid || s.Listen == "") {
		err = errors.New("not up yet")
	}
	if err != nil {
		client.Close()
		return err
	}
	if _, port, ok := strings.Cut(s.Listen, ":"); ok {
		d.port, _ = strconv.Atoi(port)
	}
	d.client = client
	return nil
}

// kill ends the daemon as kill -9 does.
func (d *daemon) kill() {
	d.mu.Lock()
	cmd, ended := d.cmd, d.ended
	d.mu.Unlock()
	if cmd != nil {
		_ = cmd.Process.Kill() // it may have ended by itself
		<-ended
		d.disconnect()
	}
}

func (d *daemon) disconnect() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.client != nil {
		d.client.Close()
	}
	d.client, d.cmd = nil, nil
}

// stop ends the daemon as a user does, and checks that it ends, and well.
func (d *daemon) stop() {
	d.c.t.Helper()
	if runtime.GOOS != "windows" {
		_ = d.cmd.Process.Signal(syscall.SIGTERM)
	} else if out, err := d.command("stop", "-dir", d.dir).CombinedOutput(); err != nil {
		d.c.t.Fatalf("stop %s: %v\n%s", d.name, err, out)
	}
	select {
	case <-d.ended:
	case <-time.After(time.Minute):
		d.c.t.Errorf("%s did not end within a minute of SIGTERM", d.name)
		if d.cmd.Process.Signal(syscall.SIGQUIT) != nil { // its goroutines go to its log
			_ = d.cmd.Process.Kill()
		}
		<-d.ended
	}
	if code := d.cmd.ProcessState.ExitCode(); code != exitDone {
		d.c.t.Errorf("%s ended with code %d, want %d:\n%s", d.name, code, exitDone, d.lastLines(20))
	}
	d.disconnect()
}

// status asks the daemon. A test that kills it meanwhile gets an error.
func (d *daemon) status() (control.Status, error) {
	d.mu.Lock()
	client := d.client
	d.mu.Unlock()
	if client == nil {
		return control.Status{}, control.ErrNoDaemon
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	return client.Status(ctx)
}

// wait is resonate wait, with a bound.
func (d *daemon) wait(most time.Duration) error {
	d.mu.Lock()
	client := d.client
	d.mu.Unlock()
	if client == nil {
		return control.ErrNoDaemon
	}
	ctx, cancel := context.WithTimeout(context.Background(), most)
	defer cancel()
	return client.Wait(ctx, "")
}

// cleanup stops the daemon at the end of the test, and checks its log for forbidden messages.
func (d *daemon) cleanup() {
	if d.cmd != nil {
		d.kill()
	}
	log, err := os.ReadFile(d.log)
	if err != nil {
		return // it never ran
	}
	for _, bad := range []string{"DATA RACE", "panic:", "fatal error:"} {
		if i := bytes.Index(log, []byte(bad)); i >= 0 {
			d.c.t.Errorf("%s in the log of %s:\n%s", bad, d.name, log[i:min(len(log), i+6000)])
		}
	}
	for line := range strings.Lines(string(log)) {
		expected := func(text string) bool { return strings.Contains(line, text) }
		if strings.Contains(line, incidents.Message) && !slices.ContainsFunc(d.c.incidents, expected) {
			d.c.t.Errorf("unexpected in the log of %s: %s", d.name, line)
		}
	}
	if d.c.t.Failed() {
		d.c.t.Logf("the log of %s ends with:\n%s", d.name, d.lastLines(10))
	}
	keepLog(d.c.t, d.name, log)
}

// keepLog keeps the log of a test that has failed in $RESONATE_TEST_KEEP_LOGS, if that is set.
func keepLog(t testing.TB, name string, log []byte) {
	keep := os.Getenv("RESONATE_TEST_KEEP_LOGS")
	if keep == "" || !t.Failed() {
		return
	}
	name = strings.ReplaceAll(t.Name(), "/", "_") + "-" + name + ".log"
	if err := os.WriteFile(filepath.Join(keep, name), log, 0o600); err != nil {
		t.Error(err)
	}
}

// lastLines returns the end of the daemon's log.
func (d *daemon) lastLines(n int) string {
	log, err := os.ReadFile(d.log)
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(log)), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}

// until waits for a condition: a function that returns nil. It fails the test with the last error after most.
func (c *cluster) until(most time.Duration, condition func() error) {
	c.t.Helper()
	if err := eventually(most, condition); err != nil {
		c.t.Fatalf("not after %v: %v", most, err)
	}
}

// eventually waits for a condition, and returns its last error if that takes longer than most.
func eventually(most time.Duration, condition func() error) error {
	deadline := time.After(most)
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		err := condition()
		if err == nil {
			return nil
		}
		select {
		case <-deadline:
			return err
		case <-tick.C:
		}
	}
}

// nodes returns the daemons for package settle.
func (c *cluster) nodes() (all []settle.Node) {
	for _, d := range c.daemons {
		all = append(all, d.settling)
	}
	return all
}

// settling is the daemon as a settle.Node.
func (d *daemon) settling(ctx context.Context) (settle.State, error) {
	if d.c.revive != nil {
		d.c.revive()
	}
	d.mu.Lock()
	client := d.client
	d.mu.Unlock()
	if client == nil {
		return settle.State{}, fmt.Errorf("%s: %w", d.name, control.ErrNoDaemon)
	}
	return settle.Daemon(d.name, client)(ctx)
}

// settled waits until the daemons are connected, have seen all that their users did, have nothing left to do, and have
// equal trees. What their folders hold does not count.
func (c *cluster) settled() { c.t.Helper(); c.settledWithin(agreeWithin) }

func (c *cluster) settledWithin(most time.Duration) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), most)
	defer cancel()
	if err := settle.Await(ctx, c.nodes()...); err != nil {
		c.t.Errorf("the daemons have not settled after %v: %v", most, err)
		c.explain()
		c.t.FailNow()
	}
}

// dirs are the folders of all daemons.
func (c *cluster) dirs() []string {
	var dirs []string
	for _, d := range c.daemons {
		dirs = append(dirs, d.dir)
	}
	return dirs
}

// agreeWithin bounds how long daemons may take to agree, however much there is to do.
const agreeWithin = 5 * time.Minute

// mustAgree fails the test unless all daemons come to agree within agreeWithin, and their folders are equal then, with
// nothing left over in them.
func (c *cluster) mustAgree() {
	c.t.Helper()
	c.settled()
	_, differences, err := compareFolders(context.Background(), c.dirs())
	if err != nil {
		c.t.Fatal(err)
	}
	if len(differences) > 0 {
		safety.Errorf(c.t, "in sync, but folders differ:\n%s", strings.Join(differences, "\n"))
		c.explain()
		c.t.FailNow()
	}
	for _, d := range c.daemons {
		c.until(time.Minute, func() error {
			left, err := os.ReadDir(filepath.Join(d.dir, ".resonate", "tmp"))
			if len(left) > 0 {
				return fmt.Errorf("%s has temporary files left: %v", d.name, left)
			}
			return err
		})
	}
}

// mustStandStill fails the test unless no daemon sends a message for the given time. What members know of each other
// may take a moment to get around.
func (c *cluster) mustStandStill(still time.Duration) {
	c.t.Helper()
	var last []uint64
	since := time.Now()
	c.until(still+15*time.Second, func() error {
		if c.revive != nil {
			c.revive()
		}
		var sent []uint64
		for _, d := range c.daemons {
			s, err := d.status()
			if err != nil {
				return err
			}
			sent = append(sent, s.MessagesSent)
		}
		if !slices.Equal(sent, last) {
			last, since = sent, time.Now()
		}
		if quiet := time.Since(since); quiet < still {
			return fmt.Errorf("messages were sent %v ago: %v in all", quiet, sent)
		}
		return nil
	})
}

// compareFolders is the comparison that the demo makes, without SQLite's shared memory, which is never synced.
func compareFolders(ctx context.Context, dirs []string) (entries int, differences []string, err error) {
	entries, differences, err = localnodes.CompareFolders(ctx, dirs)
	return entries, slices.DeleteFunc(differences, func(line string) bool { return strings.Contains(line, "-shm: in ") }), err
}
