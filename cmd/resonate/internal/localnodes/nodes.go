// Package localnodes runs several daemons on this machine as child processes, for "resonate demo" and "resonate cluster
// run".
package localnodes

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/ui/display"
	"resonate/internal/ui/locate"
	"resonate/pkg/sys/process"
	"resonate/pkg/timers"
)

const (
	// startTimeout limits the time until a new daemon answers.
	startTimeout = time.Minute
	// stopTimeout is the time between the request to stop and the kill.
	stopTimeout = 10 * time.Second
	// agreePoll is how often the nodes are asked while they are expected to agree.
	agreePoll = 20 * time.Millisecond
)

// group is a set of child daemons whose folders and state are in one directory.
type group struct {
	root  string
	out   io.Writer
	nodes []*node

	mu sync.Mutex // one line at a time
}

// node is one child daemon.
type node struct {
	name, dir, log string
	args           []string // besides its folder and peers

	cmd    *exec.Cmd
	family *process.Group
	ended  chan struct{} // closed when the child has ended
	client *control.Client
	listen string
}

// printf prints a line.
func (d *group) printf(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	fmt.Fprintf(d.out, format+"\n", args...)
}

// start starts the nodes. Each gets the earlier ones as peers, so that all pairs are connected.
func (d *group) start(ctx context.Context) error {
	var peers []string
	for _, n := range d.nodes {
		if err := n.start(ctx, peers, d.environment()); err != nil {
			return err
		}
		peers = append(peers, n.listen)
		d.printf("%s: %s, listening on %s", n.name, display.Name(n.dir), n.listen)
	}
	return nil
}

// start starts the node's daemon, with its log in a file, and waits until it answers.
func (n *node) start(ctx context.Context, peers, environment []string) error {
	exe, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the program: %w", err)
	}
	log, err := os.OpenFile(n.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("create the log of node %s: %w", n.name, err)
	}
	defer log.Close() // the child has its own
	n.cmd = exec.Command(exe, append([]string{"-dir", n.dir}, n.args...)...)
	n.cmd.Args[0] = os.Args[0] // a multi-call binary selects the program by this name
	for _, p := range peers {
		n.cmd.Args = append(n.cmd.Args, "-peer", p)
	}
	n.cmd.Env = environment
	n.cmd.Stdout, n.cmd.Stderr = log, log
	if n.family, err = process.Start(n.cmd, process.Background); err != nil {
		return fmt.Errorf("start node %s: %w", n.name, err)
	}
	n.ended = make(chan struct{})
	go func() { // ends with the child; stop waits for it
		_ = n.cmd.Wait()
		n.family.Close()
		close(n.ended)
	}()
	return n.awaitStart(ctx)
}

// environment returns this process's environment with the group's own state directories. It drops the RESONATE_
// variables of daemon flags, which are meant for the user's daemons.
func (d *group) environment() []string {
	flags := config.New().Flags
	env := slices.DeleteFunc(os.Environ(), func(e string) bool {
		given := false
		flags.VisitAll(func(f *flag.Flag) { given = given || strings.HasPrefix(e, config.Variable(f.Name)+"=") })
		return given
	})
	state := filepath.Join(d.root, "state")
	return append(env, "XDG_STATE_HOME="+filepath.Join(state, "state"), "XDG_CONFIG_HOME="+filepath.Join(state, "config"),
		"XDG_RUNTIME_DIR="+filepath.Join(state, "run"), "DBUS_SYSTEM_BUS_ADDRESS=disabled:") // they must not delay a sleep
}

// awaitStart waits until the daemon answers, and records its address.
func (n *node) awaitStart(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, startTimeout, fmt.Errorf("node %s did not answer in %v", n.name, startTimeout))
	defer cancel()
	for timers.Sleep(ctx, 10*time.Millisecond) == nil {
		if n.exited() {
			return n.dead()
		}
		client, err := locate.Dial(ctx, n.dir)
		if err != nil {
			continue
		}
		st, err := client.Status(ctx)
		if err == nil && st.Listen != "" {
			n.client, n.listen = client, st.Listen
			return nil
		}
		client.Close()
	}
	return context.Cause(ctx)
}

// dead returns the error for a daemon that has exited unexpectedly, with the last lines of its log.
func (n *node) dead() error {
	log, err := os.ReadFile(n.log)
	if err != nil {
		return fmt.Errorf("node %s exited unexpectedly", n.name)
	}
	lines := bytes.Split(bytes.TrimSpace(log), []byte("\n"))
	last := bytes.Join(lines[max(0, len(lines)-5):], []byte("\n    "))
	return fmt.Errorf("node %s exited unexpectedly; the end of its log, %s:\n    %s", n.name, display.Name(n.log), last)
}

// exited reports whether the daemon has exited.
func (n *node) exited() bool {
	select {
	case <-n.ended:
		return true
	default:
		return false
	}
}

// statuses returns the status of every node.
func (d *group) statuses(ctx context.Context) ([]control.Status, error) {
	all := make([]control.Status, len(d.nodes))
	for i, n := range d.nodes {
		var err error
		if all[i], err = n.client.Status(ctx); err == nil {
			continue
		}
		if n.exited() {
			return nil, n.dead()
		}
		return nil, fmt.Errorf("ask node %s: %w", n.name, err)
	}
	return all, nil
}

// agree reports whether all nodes have the same root hashes.
func agree(all []control.Status) bool {
	return !slices.ContainsFunc(all, func(s control.Status) bool { return s.Roots != all[0].Roots })
}

// sizesLine formats the number and size of each node's files.
func sizesLine(nodes []*node, all []control.Status) string {
	parts := make([]string, len(all))
	for i, s := range all {
		parts[i] = fmt.Sprintf("%s %s %s", nodes[i].name, display.Count(s.Files, "file", "files"), display.Bytes(s.Bytes))
	}
	return strings.Join(parts, " | ")
}

// converge waits until all changes are sent and the nodes agree.
func (d *group) converge(ctx context.Context) error {
	for _, n := range d.nodes {
		if err := n.client.Wait(ctx, ""); err != nil {
			return fmt.Errorf("wait for node %s: %w", n.name, err)
		}
	}
	for {
		all, err := d.statuses(ctx)
		if err != nil || agree(all) {
			return err
		}
		if err := timers.Sleep(ctx, agreePoll); err != nil {
			return fmt.Errorf("%w: %s", err, sizesLine(d.nodes, all))
		}
	}
}

// stop stops the nodes, and kills those that do not exit in time.
func (d *group) stop() {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	var all sync.WaitGroup
	for _, n := range d.nodes {
		all.Go(func() {
			if n.ended != nil && !n.stop(ctx) {
				d.printf("node %s did not exit within %v, and was killed; its log is %s", n.name, stopTimeout, display.Name(n.log))
			}
		})
	}
	all.Wait()
}

// stop stops the daemon. It reports false if it had to kill it, because ctx was done first.
func (n *node) stop(ctx context.Context) bool {
	if n.client != nil {
		defer n.client.Close()
	}
	if !n.exited() && (n.client == nil || n.client.Stop(ctx) != nil) && !n.exited() {
		n.family.Terminate()
	}
	select {
	case <-n.ended:
		return true
	case <-ctx.Done():
	}
	n.family.Kill()
	<-n.ended
	return false
}
