package localnodes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/pkg/timers"
)

const (
	clusterRoot  = "resonate-cluster" // in the working directory
	DefaultHTTP  = "localhost:7381"   // of the first node
	DefaultCount = 3
	maxNodes     = 9
	clusterPause = time.Second // before an exited node is restarted
)

// RunCluster runs count nodes below root until ctx is done, which is not an error. Files, state, tokens and ports are
// kept for the next run.
func RunCluster(ctx context.Context, out io.Writer, root string, count int, first config.HTTPAddress) error {
	if count < 1 || count > maxNodes {
		return failure.Usage{Command: "cluster", Cause: fmt.Sprintf("-nodes %d: want 1 to %d", count, maxNodes)}
	}
	root, err := filepath.Abs(cmp.Or(root, clusterRoot))
	if err != nil {
		return fmt.Errorf("find %s: %w", display.Name(root), err)
	}
	l := &group{root: root, out: out}
	if err := l.plan(ctx, count, first); err != nil {
		return err
	}
	defer l.stop()
	if err = l.start(ctx); err == nil {
		err = l.printEndpoints(ctx)
	}
	if err == nil {
		err = l.supervise(ctx)
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// plan creates or finds the nodes' folders. All nodes of an earlier run start again, because any of them may be a
// voter.
func (d *group) plan(ctx context.Context, count int, first config.HTTPAddress) error {
	names, err := os.ReadDir(d.root)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("read the cluster's directory: %w", err)
	}
	if ours := isDirectory(filepath.Join(d.root, "1")) && isDirectory(filepath.Join(d.root, "state")); !ours && len(names) > 0 {
		return failure.New("use "+display.Name(d.root), errors.New("it was not created by resonate cluster run"), "choose another directory with -dir")
	}
	var dirs []string
	for i := 1; i <= count || isDirectory(filepath.Join(d.root, strconv.Itoa(i))); i++ {
		name := strconv.Itoa(i)
		n := &node{name: name, dir: filepath.Join(d.root, name), log: filepath.Join(d.root, "state", name+".log")}
		if locate.Running(ctx, n.dir) {
			return failure.New("start the cluster in "+display.Name(d.root), errors.New("it is already running"), "stop that one first, or name another directory with -dir")
		}
		address, free := first.AddToPort(i - 1)
		if n.args = []string{"-http", address, "-http-keys", d.root}; free {
			n.args = append(n.args, "-port", "0")
		}
		d.nodes, dirs = append(d.nodes, n), append(dirs, name)
	}
	for _, name := range append(dirs, "state/state", "state/config", "state/run") {
		if err := os.MkdirAll(filepath.Join(d.root, name), 0o700); err != nil {
			return fmt.Errorf("create the cluster's folders: %w", err)
		}
	}
	return nil
}

func isDirectory(path string) bool {
	st, err := os.Stat(path)
	return err == nil && st.IsDir()
}

// printEndpoints waits until the nodes share a lock leader, and prints their HTTP addresses.
func (d *group) printEndpoints(ctx context.Context) error {
	wait, cancel := context.WithTimeoutCause(ctx, syncTimeout, errors.New("timed out waiting for the lock service to start"))
	defer cancel()
	for !d.shareLeader(wait) {
		if _, err := d.statuses(ctx); err != nil { // one may have ended
			return err
		}
		if err := timers.Sleep(wait, agreePoll); err != nil {
			return err
		}
	}
	for _, n := range d.nodes {
		at, err := n.httpAddress()
		if err != nil {
			return err
		}
		n.args[1] = at // keep the port after a restart
		d.printf("HTTP API of node %s: %s", n.name, urlOf(at))
	}
	keys, first := filepath.Join(d.root, locate.MarkerDir), d.nodes[0]
	d.printf("\nAll nodes grant locks. To try it:")
	show := `-H "Authorization: Bearer $(cat ` + display.ShellPath(filepath.Join(keys, control.TokenFile)) + `)"`
	if strings.HasPrefix(first.args[1], "https:") {
		d.printf("    token=$(%s clients add me -dir %s)", programName(), display.ShellPath(first.dir))
		show = "--cacert " + display.ShellPath(filepath.Join(keys, control.CertificateFile)) + ` -H "Authorization: Bearer $token"`
	}
	d.printf(`    curl %s %s/lock -d '{"resource":"payment-42"}'
Ctrl-C stops the nodes. The next run uses the same files and tokens.`, show, urlOf(first.args[1]))
	return nil
}

// shareLeader reports whether all nodes follow one leader, with three voters if there are three nodes or more.
func (d *group) shareLeader(ctx context.Context) bool {
	leader := ""
	for _, n := range d.nodes {
		q, err := n.client.Quorum(ctx)
		if err != nil || !q.Majority || q.Leader == "" || leader != "" && q.Leader != leader || len(d.nodes) >= 3 && len(q.Voters) < 3 {
			return false
		}
		leader = q.Leader
	}
	return true
}

var servedLine = regexp.MustCompile(`Scripts are served on (?:http://)?([^" ]+)`)

// httpAddress reads the node's current HTTP address from its log, because the port may have been 0.
func (n *node) httpAddress() (string, error) {
	log, err := os.ReadFile(n.log)
	if err != nil {
		return "", fmt.Errorf("find the HTTP address of node %s: %w", n.name, err)
	}
	all := servedLine.FindAllSubmatch(log, -1)
	if len(all) == 0 {
		return "", fmt.Errorf("find the HTTP address of node %s: it is not in its log, %s", n.name, display.Name(n.log))
	}
	return string(all[len(all)-1][1]), nil
}

// urlOf converts a value of -http to a base URL for clients on this machine.
func urlOf(at string) string {
	if !strings.HasPrefix(at, "https://") {
		return "http://" + at
	}
	return strings.NewReplacer("//0.0.0.0:", "//localhost:", "//[::]:", "//localhost:").Replace(at)
}

// supervise restarts each node that exits, until ctx is done or a restart fails.
func (d *group) supervise(ctx context.Context) error {
	var all []string // a node that gets a new port announces it
	for _, n := range d.nodes {
		all = append(all, n.listen)
	}
	work, ctx := errgroup.WithContext(ctx)
	for i, n := range d.nodes {
		peers := slices.Delete(slices.Clone(all), i, i+1)
		work.Go(func() error {
			for {
				select {
				case <-ctx.Done():
					return nil
				case <-n.ended:
				}
				d.printf("node %s has exited; restarting it", n.name)
				if timers.Sleep(ctx, clusterPause) != nil {
					return nil
				}
				n.client.Close()
				if err := n.start(ctx, peers, d.environment()); err != nil {
					return err
				}
			}
		})
	}
	return work.Wait()
}
