// Command host measures two hosts that share many folders: their memory, and the delay of an edit in one folder while
// another has its first sync. Everything runs on loopback. The memory is read from Linux's /proc.
//
//	go run ./bench/host -work /dev/shm -folders 10
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"time"
)

var (
	work    = flag.String("work", os.TempDir(), "make all folders below `DIR`; a tmpfs leaves the disk out")
	program = flag.String("resonate", "", "measure this `BINARY`; default: built from the sources")
	folders = flag.Int("folders", 10, "the `NUMBER` of folders, each with 20 files")
	files   = flag.Int("files", 60000, "the `NUMBER` of files in the first sync; 0: measure only the memory")
	rest    = flag.Duration("rest", 10*time.Second, "measure the memory after this `TIME` at rest")
)

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "host:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	if flag.NArg() > 0 || *folders < 1 || *files < 0 {
		return errors.New("want flags alone, and at least one folder")
	}
	dir, err := os.MkdirTemp(*work, "resonate-host-")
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
	p := &pair{ctx: ctx}
	p.a, p.b = p.machine(dir, "a"), p.machine(dir, "b")
	defer p.a.stop()
	defer p.b.stop()
	began := time.Now()
	var names []string
	for i := range *folders {
		names = append(names, name(i))
		p.fill(name(i), 20)
	}
	p.invite(names[0])
	p.offer(names[1:]...)
	for i := range *folders {
		p.until(func() bool { return p.has(name(i), 20) })
	}
	if p.err != nil {
		return p.err
	}
	fmt.Printf("%d CPUs, %s; %d folders, shared in %.1f s\n", runtime.NumCPU(), runtime.Version(), *folders, time.Since(began).Seconds())
	p.showMemory("after the first sync")
	p.b.stop()
	p.start(p.b)
	for _, folder := range names {
		p.fail(os.WriteFile(filepath.Join(p.a.home, folder, "0", "new"), nil, 0o644))
	}
	for _, folder := range names {
		p.until(func() bool { return p.has(folder, 21) })
	}
	p.showMemory("after a restart of b")
	if *files > 0 {
		p.timeEdits()
	}
	return p.err
}

func (p *pair) showMemory(when string) {
	p.pause(*rest)
	fmt.Printf("%s:\n  a: %s\n  b: %s\n", when, p.memory(p.a), p.memory(p.b))
}

func name(i int) string { return fmt.Sprintf("folder%03d", i) }

// timeEdits edits a file again and again: at rest, and then until a large new folder has arrived.
func (p *pair) timeEdits() {
	var quiet, busy []time.Duration
	for range 100 {
		quiet = append(quiet, p.edit())
	}
	p.fill("large", *files)
	p.offer("large")
	began := time.Now()
	arrived := make(chan error, 1)
	go func() { arrived <- p.awaitFiles("large", *files) }()
	for len(arrived) == 0 && p.err == nil {
		busy = append(busy, p.edit())
	}
	if p.fail(<-arrived); p.err != nil || len(busy) == 0 {
		return
	}
	report("at rest", quiet)
	report(fmt.Sprintf("during the first sync of %d files (%.1f s)", *files, time.Since(began).Seconds()), busy)
}

func report(when string, times []time.Duration) {
	slices.Sort(times)
	at := func(percent int) float64 { return times[(len(times)-1)*percent/100].Seconds() * 1e3 }
	fmt.Printf("%d edits %s: median %.1f ms, p95 %.1f ms, longest %.1f ms\n", len(times), when, at(50), at(95), at(100))
}
