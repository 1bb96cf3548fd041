// Command relay measures what a relay costs: the rate of a large file and the latency of an edit, each beside a direct
// connection, and the relay's memory with many waiting nodes. Everything runs on loopback, where nodes do not punch.
// The memory is read from Linux's /proc.
//
//	go run ./bench/relay -work /dev/shm
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"resonate/internal/network/relay"
	"resonate/syncproto/sshconn"
)

var (
	work    = flag.String("work", os.TempDir(), "make all folders below `DIR`; a tmpfs leaves the disk out")
	program = flag.String("resonate", "", "measure this `BINARY`; default: built from the sources")
	size    = flag.Int64("size", 1024, "`MIB` of the file")
	runs    = flag.Int("runs", 3, "send the file so many `TIMES` each way")
	edits   = flag.Int("edits", 200, "the `NUMBER` of edits each way")
	nodes   = flag.Int("nodes", 1000, "the `NUMBER` of waiting nodes")
)

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "relay:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	if flag.NArg() > 0 || *size < 1 || *runs < 1 || *edits < 1 || *nodes < 1 {
		return errors.New("want flags alone, and numbers above 0")
	}
	dir, err := os.MkdirTemp(*work, "resonate-relay-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if *program == "" {
		*program = filepath.Join(dir, "resonate")
		if text, err := exec.CommandContext(ctx, "go", "build", "-o", *program, "resonate/cmd/resonate").CombinedOutput(); err != nil {
			return fmt.Errorf("build resonate: %w: %s (run this in a clone, or name a binary with -resonate)", err, text)
		}
	}
	fmt.Printf("%d CPUs, %s; medians.\n", runtime.NumCPU(), runtime.Version())
	var files, small [2][]time.Duration // direct, and relayed
	for i := range 2 * *runs {
		err := inLab(ctx, dir, func(l *lab) error { return l.timeSync(i%2 == 1, &files[i%2], &small[i%2]) })
		if err != nil {
			return err
		}
	}
	direct, relayed := median(files[0]).Seconds(), median(files[1]).Seconds()
	fmt.Printf("a file of %d MiB: direct %.2f s, relayed %.2f s: %.0f%% of the direct rate\n", *size, direct, relayed, 100*direct/relayed)
	direct, relayed = median(small[0]).Seconds()*1e3, median(small[1]).Seconds()*1e3
	fmt.Printf("an edit of 1 KiB: direct %.2f ms, relayed %.2f ms: %+.2f ms\n", direct, relayed, relayed-direct)
	return inLab(ctx, dir, (*lab).measureWaiting)
}

func median(all []time.Duration) time.Duration {
	s := slices.Sorted(slices.Values(all))
	return (s[(len(s)-1)/2] + s[len(s)/2]) / 2
}

// timeSync pairs two new nodes, and appends the times of some edits and of the large file.
func (l *lab) timeSync(relayed bool, file, small *[]time.Duration) error {
	if err := l.pair(relayed); err != nil {
		return err
	}
	for i := range max(1, *edits / *runs) {
		took, err := l.timeFile("small", int64(1<<10+i)) // the size tells the versions apart
		if err != nil {
			return err
		}
		*small = append(*small, took)
		time.Sleep(20 * time.Millisecond) // until the nodes are idle
	}
	took, err := l.timeFile("large", *size<<20)
	*file = append(*file, took)
	return errors.Join(err, l.awaitRoute(relayed))
}

// timeFile renames a new file of random bytes into the first folder, and returns how long it takes to reach the second.
func (l *lab) timeFile(name string, size int64) (time.Duration, error) {
	f, err := os.Create(filepath.Join(l.dir, "aside"))
	if err != nil {
		return 0, err
	}
	_, err = io.CopyN(f, rand.NewChaCha8([32]byte{byte(size), byte(size >> 8)}), size)
	if err = errors.Join(err, f.Close()); err != nil {
		return 0, err
	}
	began := time.Now()
	if err := os.Rename(f.Name(), filepath.Join(l.folder("a"), name)); err != nil {
		return 0, err
	}
	err = l.await(name+" arrives", min(time.Duration(size)/100, 10*time.Millisecond), func() bool {
		info, err := os.Stat(filepath.Join(l.folder("b"), name))
		return err == nil && info.Size() == size
	})
	return time.Since(began), err
}

// measureWaiting connects all nodes at once, as after a restart of the relay, and prints the relay's peak memory.
func (l *lab) measureWaiting() error {
	text, pid, err := l.startRelay()
	if err != nil {
		return err
	}
	address, err := relay.ParseAddress(text)
	if err != nil {
		return err
	}
	ids := make([]*sshconn.Identity, *nodes)
	for i := range ids {
		if ids[i], err = sshconn.LoadOrCreateIdentity(filepath.Join(l.dir, "keys", strconv.Itoa(i))); err != nil {
			return err
		}
	}
	var closing sync.WaitGroup
	defer closing.Wait()
	var clients []*relay.Client
	began := time.Now()
	for _, id := range ids {
		c := relay.Start(relay.Config{Address: address, Identity: id, Log: slog.New(slog.DiscardHandler), Connected: func() {}})
		defer closing.Go(c.Close)
		clients = append(clients, c)
	}
	err = l.await("all nodes wait", 10*time.Millisecond, func() bool {
		return !slices.ContainsFunc(clients, func(c *relay.Client) bool { connected, _ := c.State(); return !connected })
	})
	if err != nil {
		return err
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	peak := regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)
	if peak == nil {
		return errors.Join(errors.New("read the relay's memory"), err)
	}
	kib, err := strconv.Atoi(string(peak[1]))
	fmt.Printf("%d waiting nodes: connected in %.1f s, the relay's peak resident memory is %d MiB\n", *nodes, time.Since(began).Seconds(), kib>>10)
	return err
}
