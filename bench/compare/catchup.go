//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
)

// The workloads in this file time what follows a first sync: a machine returns, or the user runs a pass.

// A route is how changes get to the second folder.
type route int

const (
	betweenDaemons route = iota + 1 // a tool without a daemon for each side runs passes over ssh instead
	passOverSSH
	passToDisk
)

// takes reports whether the tool can do the workloads of a route.
func (t tool) takes(r route) bool { return t.pass != nil || r == betweenDaemons && t.daemon != nil }

// A catchUp is one run of such a workload.
type catchUp struct {
	*series
	p     *pair
	route route
	top   string // where the tree is in the folders
}

func (r route) workload(name string, run func(*catchUp, context.Context) error) workload {
	return workload{name: name, route: r, run: func(ctx context.Context, s *series, p *pair) error {
		c := &catchUp{series: s, p: p, route: r, top: "tree"}
		if !c.hasDaemons() && r != passToDisk {
			if err := serveLogins(ctx, p); err != nil {
				return err
			}
		}
		return run(c, ctx)
	}}
}

func (c *catchUp) hasDaemons() bool { return c.route == betweenDaemons && c.p.tool.daemon != nil }

// passes times passes after several changes.
func (c *catchUp) passes(ctx context.Context) error {
	title := "Pass over ssh, "
	if c.route == passToDisk {
		title = "Pass to a disk, "
	}
	if err := c.plant(ctx); err != nil {
		return err
	}
	if err := c.afterChange(ctx, title+"the first", distant, unchanged); err != nil {
		return err
	}
	if err := c.resume(ctx, distant); err != nil { // a tool may read files again that were new in the last pass
		return err
	}
	return c.play(ctx, []absence{
		{title + "no change", distant, unchanged},
		{title + "a third edited", distant, c.editThird},
		{title + "the tree moved", distant, c.moveTree("archive/tree")},
	})
}

// returns times how a daemon catches up after it was stopped.
func (c *catchUp) returns(ctx context.Context) error {
	if err := c.plant(ctx); err != nil {
		return err
	}
	if err := c.startNear(); err != nil {
		return err
	}
	return c.play(ctx, []absence{
		{"Joining with an empty folder", distant, func() ([]condition, error) { return mirrored(c.p.a, c.p.b) }},
		{"Peer away, a third edited", distant, c.editThird},
		{"Peer away, a third deleted", distant, c.deleteThird},
		{"Peer away, the tree renamed", distant, c.moveTree("renamed")},
		{"Daemon stopped, the tree moved", near, c.moveTree("archive/renamed")},
	})
}

// joinsEqual times the first meeting of two folders that differ in one new file.
func (c *catchUp) joinsEqual(ctx context.Context) error {
	if err := c.plant(ctx); err != nil {
		return err
	}
	if err := runCommand(ctx, "cp", "-a", filepath.Join(c.p.a, c.top), c.p.b); err != nil {
		return err
	}
	if err := errors.Join(c.startNear(), c.letNotice(ctx)); err != nil {
		return err
	}
	if err := errors.Join(overwrite(filepath.Join(c.p.a, "new"), nil), c.letNotice(ctx)); err != nil {
		return err
	}
	return c.row(ctx, "Joining with equal files", func() error {
		if err := c.resume(ctx, distant); err != nil || c.p.tool.wait == nil {
			return err
		}
		if err := c.p.await(ctx, c.size.stepTimeout, pollSlow, exists(filepath.Join(c.p.b, "new"), 0)); err != nil {
			return err
		}
		return c.p.tool.wait(ctx, c.p, c.size.stepTimeout)
	}, exists(filepath.Join(c.p.b, "new"), 0))
}

// movesEach times files that are moved one by one, while the daemons run.
func (c *catchUp) movesEach(ctx context.Context) error {
	n := c.many(20_000)
	const target = "sorted"
	err := errors.Join(makeFiles(filepath.Join(c.p.a, c.top), n), os.Mkdir(filepath.Join(c.p.a, target), 0o755))
	if err != nil {
		return err
	}
	all, err := mirrored(c.p.a, c.p.b)
	if err != nil {
		return err
	}
	begin := func() error { return errors.Join(c.startNear(), c.resume(ctx, distant)) }
	if _, err := c.timed(ctx, c.p, c.size.stepTimeout, begin, all...); err != nil {
		return err
	}
	files, err := c.files(1)
	if err := errors.Join(err, c.letNotice(ctx)); err != nil {
		return err
	}
	moved := func(folder, path string) string { return filepath.Join(folder, target, filepath.Base(path)) }
	var want []condition
	for _, path := range files {
		want = append(want, exists(moved(c.p.b, path), -1), absent(filepath.Join(c.p.b, path)))
	}
	return c.row(ctx, fmt.Sprintf("%d files moved one by one", n), func() error {
		for _, path := range files {
			if err := os.Rename(filepath.Join(c.p.a, path), moved(c.p.a, path)); err != nil {
				return err
			}
		}
		if c.hasDaemons() {
			return nil
		}
		return c.resume(ctx, distant)
	}, want...)
}

// An absence is a change that is made while the daemon of one side, if there is one, is stopped.
type absence struct {
	title, side string
	change      change
}

func (c *catchUp) play(ctx context.Context, all []absence) error {
	for _, a := range all {
		if err := c.afterChange(ctx, a.title, a.side, a.change); err != nil {
			return err
		}
	}
	return nil
}

// afterChange plays one absence, and times what follows it.
func (c *catchUp) afterChange(ctx context.Context, title, side string, change change) error {
	if c.hasDaemons() {
		if err := c.p.procs.stopSide(side); err != nil {
			return err
		}
	}
	want, err := change()
	if err := errors.Join(err, c.letNotice(ctx)); err != nil {
		return err
	}
	return c.row(ctx, title, func() error { return c.resume(ctx, side) }, want...)
}

func (c *catchUp) startNear() error {
	if !c.hasDaemons() {
		return nil
	}
	return c.p.tool.daemon(c.p, near)
}

// resume starts the daemon of a side, or runs a pass.
func (c *catchUp) resume(ctx context.Context, side string) error {
	if c.hasDaemons() {
		return c.p.tool.daemon(c.p, side)
	}
	ctx, cancel := context.WithTimeout(ctx, c.size.stepTimeout)
	defer cancel()
	return c.p.tool.pass(ctx, c.p, c.route)
}

// letNotice gives the running daemons the time to scan a change. They are idle while they wait for further changes.
func (c *catchUp) letNotice(ctx context.Context) error {
	if !c.hasDaemons() {
		return nil
	}
	if err := pauseFor(ctx, c.size.notice); err != nil {
		return err
	}
	return c.p.waitIdle(ctx)
}

// row reports the time until a change is visible, and the traffic and peak memory until the tool is idle.
func (c *catchUp) row(ctx context.Context, title string, act func() error, want ...condition) error {
	if !c.hasDaemons() {
		want = nil // a pass is timed until it exits
	}
	if c.p.line != nil && c.p.line.rate > 0 {
		title += fmt.Sprintf(", %d Mbit/s", c.p.line.rate)
	}
	if err := c.readyMachine(min(warmedForTree*int64(math.Ceil(c.o.scale)), warmedForAny)); err != nil {
		return err
	}
	traffic := c.meterOf(c.p)
	before, wired := traffic()
	endWatch := watchMemory()
	r, err := c.timed(ctx, c.p, c.size.stepTimeout, act, want...)
	if err == nil && c.hasDaemons() {
		err = c.p.waitIdle(ctx)
	}
	peak := endWatch()
	if err != nil {
		return fmt.Errorf("%s: %w", title, err)
	}
	c.report.add(title+", s", c.p.tool.name, r.took.Seconds())
	if after, _ := traffic(); wired && c.route != passToDisk {
		c.report.add(title+", MiB sent", c.p.tool.name, float64(after-before)/(1<<20))
	}
	if peak > 0 {
		c.report.add(title+", peak memory, MiB", c.p.tool.name, float64(peak)/(1<<20))
	}
	return nil
}
