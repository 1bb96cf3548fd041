package localnodes

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"resonate/internal/ui/display"
	"resonate/pkg/fs/durable"
)

const (
	// editPause separates edits, so that each is measured alone and its line can be read.
	editPause = 200 * time.Millisecond
	// editPoll is the polling interval, and so the resolution of the measurement.
	editPoll = 300 * time.Microsecond
	// editTimeout is when an edit counts as lost.
	editTimeout = 10 * time.Second
)

// edit is one change to a file, made as an editor or a program would.
type edit struct {
	node   *node
	path   string
	rename bool // written beside and renamed over, else appended in place
}

func (e edit) how() string {
	if e.rename {
		return "by rename"
	}
	return "in place"
}

// editFor edits files on random nodes for the given time. It prints each edit's latency, and finally the median.
func (d *demo) editFor(ctx context.Context, length time.Duration) error {
	d.printf("edits: node, method, file, and the time until each other node had it")
	end := time.Now().Add(length)
	pause := time.NewTicker(editPause)
	defer pause.Stop()
	var took []time.Duration
	for i := 0; time.Now().Before(end); i++ {
		e := edit{node: d.nodes[rand.IntN(len(d.nodes))], path: d.tree.editable[rand.IntN(len(d.tree.editable))], rename: i%2 == 0}
		slowest, err := d.measure(ctx, e)
		switch {
		case err == nil:
			took = append(took, slowest)
		case !errors.Is(err, fs.ErrNotExist): // the user may have deleted the file
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-pause.C:
		}
	}
	if len(took) == 0 {
		return errors.New("no edit could be made")
	}
	slices.Sort(took)
	d.printf("%s; time to sync: p50 %s, slowest %s", display.Count(len(took), "edit", "edits"),
		formatMillis(took[len(took)/2]), formatMillis(took[len(took)-1]))
	return nil
}

// measure makes an edit, prints when each of the others had it, and returns the time until the last one did.
func (d *demo) measure(ctx context.Context, e edit) (time.Duration, error) {
	content, began, err := d.apply(e)
	if err != nil {
		return 0, fmt.Errorf("edit %s on node %s: %w", display.Name(e.path), e.node.name, err)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, editTimeout,
		fmt.Errorf("an edit of %s on node %s did not reach all nodes within %v", display.Name(e.path), e.node.name, editTimeout))
	defer cancel()
	missing := slices.DeleteFunc(slices.Clone(d.nodes), func(n *node) bool { return n == e.node })
	var seen []string
	var last time.Duration
	tick := time.NewTicker(editPoll)
	defer tick.Stop()
	for len(missing) > 0 {
		missing = slices.DeleteFunc(missing, func(n *node) bool {
			if !hasContent(filepath.Join(n.dir, e.path), content) {
				return false
			}
			last = time.Since(began)
			seen = append(seen, fmt.Sprintf("%s %8s", n.name, formatMillis(last)))
			return true
		})
		select {
		case <-ctx.Done():
			return 0, errors.Join(context.Cause(ctx), d.firstDead())
		case <-tick.C:
		}
	}
	slices.Sort(seen)
	d.printf("%s %-9s  %-40s %s", e.node.name, e.how(), display.Truncate(display.Name(e.path), 40), strings.Join(seen, "  "))
	return last, nil
}

// apply makes the edit. It returns the file's new content, and the time just before the edit became visible.
func (d *demo) apply(e edit) (content []byte, began time.Time, err error) {
	path := filepath.Join(e.node.dir, e.path)
	old, err := durable.ReadFile(path)
	if err != nil {
		return nil, began, err
	}
	line := fmt.Appendf(nil, "// edited on %s at %s\n", e.node.name, time.Now().Format(time.RFC3339Nano))
	content = append(old, line...)
	if e.rename {
		info, err := os.Stat(path)
		if err != nil {
			return nil, began, err
		}
		// The draft is outside the folder, so that the daemon sees only one change.
		draft := filepath.Join(d.root, "state", "edits", "draft")
		if err := os.WriteFile(draft, content, 0o600); err != nil {
			return nil, began, err
		}
		if err := os.Chmod(draft, info.Mode().Perm()); err != nil {
			return nil, began, err
		}
		began = time.Now()
		return content, began, durable.Rename(draft, path)
	}
	f, err := durable.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return nil, began, err
	}
	began = time.Now()
	_, err = f.Write(line)
	return content, began, errors.Join(err, f.Close())
}

// hasContent reports whether the file at path has exactly this content.
func hasContent(path string, content []byte) bool {
	st, err := os.Stat(path)
	if err != nil || st.Size() != int64(len(content)) {
		return false
	}
	got, err := durable.ReadFile(path)
	return err == nil && bytes.Equal(got, content)
}

// firstDead returns the error of a node that has exited, or nil.
func (d *demo) firstDead() error {
	for _, n := range d.nodes {
		if n.exited() {
			return n.dead()
		}
	}
	return nil
}

func formatMillis(d time.Duration) string {
	return fmt.Sprintf("%.1f ms", float64(d)/float64(time.Millisecond))
}
