package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"resonate/internal/control"
)

// explain describes how the daemons and their folders differ.
func (c *cluster) explain(paths ...string) {
	c.t.Helper()
	for _, d := range c.daemons {
		s, err := d.status()
		if err != nil {
			c.t.Logf("%s: %v\n%s", d.name, err, d.lastLines(10))
			continue
		}
		c.t.Logf("%s %s: %q, roots %.8s %.8s, %d files, held %v, problems %v", d.name, s.Node, s.State, s.Roots.State, s.Roots.Content,
			s.Files, s.Held, s.Problems)
		for _, p := range s.Peers {
			c.t.Logf("    peer %.8s %s: in sync %v, to send %v, to receive %v", p.ID, p.State, p.InSync, p.ToSend, p.ToReceive)
		}
		c.t.Logf("    its log ends:\n%s", d.lastLines(15))
	}
	c.t.Logf("locks: %s", c.daemons[0].lockTable())
	_, differences, err := compareFolders(context.Background(), c.dirs())
	c.t.Logf("folders differ in (%v):\n%s", err, strings.Join(differences, "\n"))
	for _, difference := range differences {
		path, _, _ := strings.Cut(difference, ": in ")
		if name, err := strconv.Unquote(path); err == nil {
			path = name
		}
		paths = append(paths, path)
	}
	for _, path := range paths[:min(len(paths), 5)] {
		for _, d := range c.daemons {
			c.t.Logf("%s tells of %s: %s\n%s", d.name, path, d.why(path), d.linesOf(path, 30))
		}
	}
}

// why is resonate why -json.
func (d *daemon) why(path string) string {
	return d.reported(func(ctx context.Context, client *control.Client) (any, error) {
		return client.Why(ctx, control.WhyQuery{Path: path})
	})
}

// lockTable is resonate locks -json: what nodes keep after use is in it, too.
func (d *daemon) lockTable() string {
	return d.reported(func(ctx context.Context, client *control.Client) (any, error) {
		return client.Locks(ctx, control.Resource{})
	})
}

// reported returns the daemon's response as JSON, or the error.
func (d *daemon) reported(ask func(context.Context, *control.Client) (any, error)) string {
	d.mu.Lock()
	client := d.client
	d.mu.Unlock()
	if client == nil {
		return "it does not run"
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	answer, err := ask(ctx, client)
	if err != nil {
		return err.Error()
	}
	text, err := json.Marshal(answer)
	return fmt.Sprintf("%s %v", text, err)
}

// linesOf returns the last lines of the daemon's log that mention a path.
func (d *daemon) linesOf(path string, n int) string {
	log, err := os.ReadFile(d.log)
	if err != nil {
		return err.Error()
	}
	var reported []string
	for line := range strings.Lines(string(log)) {
		if strings.Contains(line, path) {
			reported = append(reported, line)
		}
	}
	return strings.Join(reported[max(0, len(reported)-n):], "")
}
