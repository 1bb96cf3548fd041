package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	mrand "math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// A putDeath is a moment at which a daemon dies that has the lock of a path, and puts a content there.
type putDeath struct {
	name   string
	over   string // the content to replace; "": none
	fault  string // at which the daemon kills itself; "": it is killed when some of the content is seen
	seenBy int    // by which daemon: 0 is the one that dies
	half   bool   // no more of the content is sent than half
	stands bool   // the content is in place when the daemon dies
	args   []string
}

// TestPutOfAKilledDaemon kills one of three daemons during a PUT for which it holds the lock. Once it is known to be
// dead, one competing PUT succeeds, and the others get the winner's version. After a restart the daemon agrees.
func TestPutOfAKilledDaemon(t *testing.T) {
	level.E2E(t)
	if testing.Short() {
		t.Skip("takes some seconds")
	}
	t.Parallel()
	for _, p := range []putDeath{
		{name: "half received", half: true},
		{name: "before it is in place", fault: "apply.new:1:kill"},
		{name: "when it is in place", fault: "history.move:1:kill", over: "what was there", stands: true},
		{name: "half reported", seenBy: 1, stands: true, args: []string{"-max-send", "2M"}},
	} {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			p.play(t)
		})
	}
}

func (p putDeath) play(t *testing.T) {
	nodes := startLockers(t, 3, 3, append([]string{"-session", "5s"}, p.args...)...)
	c, dies, others := nodes[0].c, nodes[0], nodes[1:]
	condition := []string{"If-None-Match", "*"}
	if p.over != "" {
		condition = []string{"If-Match", others[0].puts("f", p.over)}
		c.mustAgree()
	}
	if p.fault != "" {
		dies.stop()
		dies.start(envLocks+"="+clusterLocks, envFault+"="+p.fault)
		c.until(time.Minute, c.together)
	} else {
		dies.puts("beside", "since then it has the lock of all")
	}
	content := make([]byte, 3<<20)
	_, _ = mrand.NewChaCha8([32]byte{1}).Read(content)
	p.die(nodes, content, condition)

	died := time.Now()
	won := putRace(t, others, condition)
	t.Logf("somebody else succeeded after %v", time.Since(died).Round(10*time.Millisecond))
	dies.start(envLocks + "=" + clusterLocks)
	c.mustAgree()
	for _, d := range nodes {
		if got, err := d.file(t.Context(), http.MethodGet, "f", nil); err != nil || got.text != won {
			safety.Errorf(t, "%s has %.50q, %v; want %q", d.name, got.text, err, won)
		}
		if got, err := d.file(t.Context(), http.MethodPut, "f", strings.NewReader("too late"), condition...); err != nil || got.status != http.StatusPreconditionFailed {
			t.Errorf("once more through %s: got %+v, %v", d.name, got, err)
		}
	}
	if copies, err := filepath.Glob(filepath.Join(dies.dir, "f.conflict-*")); err != nil || len(copies) > 0 {
		t.Errorf("no peer had what was put first, and it is beside what counts: %q, %v", copies, err)
	}
	j := newJudge()
	if j.wrote(dies.name, contentOf(content), "put it"); p.stands {
		if lost := j.lost(t, c.dirs()); len(lost) > 0 {
			safety.Errorf(t, "lost: %v", lost)
		}
	}
}

// puts has a script put a new file through d, and returns its hash.
func (d *daemon) puts(path, text string) string {
	d.c.t.Helper()
	a, err := d.file(d.c.t.Context(), http.MethodPut, path, strings.NewReader(text), "If-None-Match", "*")
	if err != nil || a.status != http.StatusCreated {
		d.c.t.Fatalf("put %s through %s: got %+v, %v", path, d.name, a, err)
	}
	return a.etag
}

// die puts a content through the first node, which dies meanwhile.
func (p putDeath) die(nodes []*daemon, content []byte, condition []string) {
	t, dies := nodes[0].c.t, nodes[0]
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var body io.Reader = bytes.NewReader(content)
	if p.half {
		body = io.MultiReader(bytes.NewReader(content[:len(content)/2]), nothingMore{ctx})
	}
	var asking sync.WaitGroup
	asking.Go(func() {
		if a, err := dies.file(ctx, http.MethodPut, "f", body, condition...); err == nil {
			t.Errorf("the one that was to die answers %+v", a)
		}
	})
	if p.fault == "" {
		dies.c.until(time.Minute, nodes[p.seenBy].receives)
		dies.kill()
	} else {
		<-dies.ended
		dies.kill() // its remains
	}
	cancel()
	asking.Wait()
}

// nothingMore is a body of which no more comes.
type nothingMore struct{ ctx context.Context }

func (n nothingMore) Read([]byte) (int, error) {
	<-n.ctx.Done()
	return 0, n.ctx.Err()
}

// receives returns nil when some of a long content is in a temporary file of d.
func (d *daemon) receives() error {
	tmp := filepath.Join(d.dir, ".resonate", "tmp")
	entries, err := os.ReadDir(tmp)
	for _, e := range entries {
		if info, err := e.Info(); err == nil && info.Size() >= 1<<20 {
			return nil
		}
	}
	return fmt.Errorf("nothing is on its way in at %s: %v, %v", d.name, entries, err)
}

// putRace has scripts put different contents at f through these daemons. One must succeed, and the others must get its
// version. It returns the winner's content.
func putRace(t *testing.T, nodes []*daemon, condition []string) (won string) {
	t.Helper()
	answers, errs := make([]fileAnswer, 6), make([]error, 6)
	text := func(i int) string { return fmt.Sprintf("put by %d through %s", i, nodes[i%len(nodes)].name) }
	var racing sync.WaitGroup
	for i := range answers {
		racing.Go(func() {
			answers[i], errs[i] = nodes[i%len(nodes)].file(t.Context(), http.MethodPut, "f", strings.NewReader(text(i)), condition...)
		})
	}
	racing.Wait()
	hash := ""
	for i, a := range answers {
		if errs[i] == nil && a.status < http.StatusMultipleChoices {
			if won != "" {
				safety.Errorf(t, "both %q and %q succeeded", won, text(i))
			}
			won, hash = text(i), a.etag
		}
	}
	for i, a := range answers {
		if lost := errs[i] == nil && a.status == http.StatusPreconditionFailed && a.Current != nil && a.Current.Hash == hash; !lost && text(i) != won {
			t.Errorf("%q: got %+v, %v; want that it lost against %q", text(i), a, errs[i], won)
		}
	}
	return won
}
