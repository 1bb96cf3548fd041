package localnodes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/pkg/timers"
)

const (
	// demoMarker distinguishes a demo's directory from another one of the same name.
	demoMarker = ".made-by-resonate-demo"
	// demoEdits is how long an open-ended demo edits files.
	demoEdits = 10 * time.Second
	// syncTimeout bounds every wait for the nodes to agree.
	syncTimeout = 5 * time.Minute
)

// demo is three nodes and the tree they share.
type demo struct {
	group
	tree demoTree // set by fill
}

// RunDemo runs the demo in root. With a positive length it edits for that long and verifies the folders; otherwise it
// runs until ctx is done. It always stops its daemons.
func RunDemo(ctx context.Context, root string, out io.Writer, length time.Duration) error {
	d := &demo{root: root, out: out}
	if err := d.prepare(ctx); err != nil {
		return err
	}
	defer d.stop()
	switch err := d.play(ctx, length); { // Ctrl-C is success for an open-ended demo, and an error for a timed one
	case err == nil || ctx.Err() == nil:
		return err
	case length > 0:
		return errors.New("the demo was interrupted before the folders were compared")
	}
	d.printf("ending")
	return nil
}

// play starts the nodes, and runs the parts of the demo.
func (d *demo) play(ctx context.Context, length time.Duration) error {
	if err := d.start(ctx); err != nil {
		return err
	}
	if err := d.fill(ctx); err != nil {
		return err
	}
	if err := d.editFor(ctx, cmp.Or(length, demoEdits)); err != nil {
		return err
	}
	if length > 0 {
		return d.verify(ctx)
	}
	d.printHints()
	return d.watch(ctx)
}

// prepare empties the demo's directory, unless another demo is using it.
func (d *demo) prepare(ctx context.Context) error {
	if err := d.claim(); err != nil {
		return err
	}
	state := filepath.Join(d.root, "state")
	for _, name := range []string{"a", "b", "c"} {
		n := &node{name: name, dir: filepath.Join(d.root, name), log: filepath.Join(state, name+".log"), args: []string{"-port", "0"}}
		if locate.Running(ctx, n.dir) {
			return failure.New("start the demo in "+display.Name(d.root), errors.New("another demo is running there"), "stop that one first")
		}
		d.nodes = append(d.nodes, n)
	}
	for _, name := range []string{"a", "b", "c", "state"} {
		if err := os.RemoveAll(filepath.Join(d.root, name)); err != nil {
			return fmt.Errorf("delete the files of the previous demo: %w", err)
		}
	}
	for _, name := range []string{"a", "b", "c", "state/state", "state/config", "state/run", "state/edits"} {
		if err := os.MkdirAll(filepath.Join(d.root, name), 0o700); err != nil {
			return fmt.Errorf("create the demo's folders: %w", err)
		}
	}
	return nil
}

// claim creates the root and its marker. It refuses a directory that no demo created.
func (d *demo) claim() error {
	if err := os.Mkdir(d.root, 0o755); err != nil && !errors.Is(err, os.ErrExist) {
		return fmt.Errorf("create the demo's directory: %w", err)
	}
	names, err := os.ReadDir(d.root)
	if err != nil {
		return fmt.Errorf("read the demo's directory: %w", err)
	}
	marker := filepath.Join(d.root, demoMarker)
	if _, err := os.Lstat(marker); err != nil && len(names) > 0 {
		return failure.New("use "+display.Name(d.root), errors.New("it was not created by resonate demo"),
			"move it away, or run the demo in another directory")
	}
	if err := os.WriteFile(marker, []byte("The next run of resonate demo deletes everything here.\n"), 0o644); err != nil {
		return fmt.Errorf("mark the demo's directory: %w", err)
	}
	return nil
}

// fill copies the tree into node a, and waits until all nodes have it.
func (d *demo) fill(ctx context.Context) error {
	source, files := chooseTree(ctx)
	began := time.Now()
	ctx, cancel := context.WithTimeoutCause(ctx, syncTimeout, errors.New("timed out waiting for the tree to sync"))
	defer cancel()
	work, ctx := errgroup.WithContext(ctx)
	copied := make(chan struct{})
	work.Go(func() (err error) {
		defer close(copied)
		if source == "" {
			d.tree, err = generateTree(ctx, d.nodes[0].dir, files)
		} else {
			d.tree, err = copyTree(ctx, d.nodes[0].dir, source)
		}
		if err == nil {
			d.printf("copied %s into a in %s", cmp.Or(source, "a generated tree"), display.Span(time.Since(began)))
		}
		return err
	})
	work.Go(func() error { return d.follow(ctx, copied) })
	if err := work.Wait(); err != nil {
		return err
	}
	d.printf("all nodes had the whole tree %s after the copy started", display.Span(time.Since(began)))
	return nil
}

// follow prints progress until the tree is copied and all nodes agree.
func (d *demo) follow(ctx context.Context, copied <-chan struct{}) error {
	quick, slow := time.NewTicker(agreePoll), time.NewTicker(time.Second)
	defer quick.Stop()
	defer slow.Stop()
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-slow.C:
			all, err := d.statuses(ctx)
			if err != nil {
				return err
			}
			d.printf("%s", sizesLine(d.nodes, all))
		case <-quick.C:
			select {
			case <-copied:
			default:
				continue
			}
			all, err := d.statuses(ctx)
			if err != nil {
				return err
			}
			if agree(all) && all[0].Files >= d.tree.files {
				return nil
			}
		}
	}
}

// printHints tells the user what to try next.
func (d *demo) printHints() {
	a, b := d.nodes[0], d.nodes[1]
	d.printf(`
You can experiment with the three folders until Ctrl-C:
    %s
    %s
    %s
Change, move and delete files in any of them. In another terminal:
    %s status -dir %s
    echo hello > %s; %[4]s wait -dir %[1]s
`, display.ShellPath(a.dir), display.ShellPath(b.dir), display.ShellPath(d.nodes[2].dir), programName(), display.ShellPath(b.dir),
		display.ShellPath(filepath.Join(a.dir, "hello.txt")))
}

// programName returns how to run this program from a shell: its name if it is in PATH, otherwise its path.
func programName() string {
	const name = "resonate"
	if _, err := exec.LookPath(name); err == nil {
		return name
	}
	exe, err := os.Executable()
	if err != nil {
		return name
	}
	return display.ShellProgram(exe)
}

// watch prints a line whenever the nodes agree on a new state, until ctx is done or a node exits.
func (d *demo) watch(ctx context.Context) error {
	last, apart := "", false
	for timers.Sleep(ctx, 50*time.Millisecond) == nil {
		all, err := d.statuses(ctx)
		if err != nil {
			return err
		}
		switch now := all[0].Roots.Content; {
		case !agree(all):
			if !apart {
				d.printf("%s", sizesLine(d.nodes, all))
			}
			apart = true
		case now != last:
			d.printf("identical on all nodes: %s, %s, content %s", display.Count(all[0].Files, "file", "files"), display.Bytes(all[0].Bytes), display.Hash(now))
			last, apart = now, false
		default:
			apart = false
		}
	}
	return ctx.Err()
}

// verify waits until the nodes agree, and then compares the folders on disk.
func (d *demo) verify(ctx context.Context) error {
	wait, cancel := context.WithTimeoutCause(ctx, syncTimeout, errors.New("timed out waiting for the nodes to sync"))
	defer cancel()
	if err := d.converge(wait); err != nil {
		return err
	}
	dirs := make([]string, len(d.nodes))
	for i, n := range d.nodes {
		dirs[i] = n.dir
	}
	entries, differences, err := CompareFolders(ctx, dirs)
	if err != nil {
		return err
	}
	if len(differences) == 0 {
		d.printf("compared byte by byte: %s, equal in all three folders", display.Count(entries, "entry", "entries"))
		return nil
	}
	const most = 20
	for _, difference := range differences[:min(len(differences), most)] {
		d.printf("  %s", difference)
	}
	if len(differences) > most {
		d.printf("  and %d more", len(differences)-most)
	}
	return fmt.Errorf("the folders differ in %s", display.Count(len(differences), "entry", "entries"))
}
