//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// An ability says what a tool can do.
type ability int

const (
	copies    ability = iota + 1 // copies a folder, once
	updates                      // updates the second folder from the first each time it is run
	keepsTwo                     // keeps running, and syncs changes both ways
	keepsMany                    // also set up here for any number of folders
)

// A tool is one of the compared programs. prepare does the one-time setup (keys, configuration), which is not timed.
type tool struct {
	name     string
	program  string // has to be on the PATH; empty for resonate, which is built
	ability  ability
	lineOnly bool                                     // it runs only in the workloads with a line
	prepare  func(ctx context.Context, p *pair) error // may be nil
	start    func(ctx context.Context, p *pair) error // starts what keeps running; may be nil
	push     func(ctx context.Context, p *pair) error // copies from a to b now; nil if the tool does that by itself

	// For the workloads of catching up. Each may be nil.
	daemon func(p *pair, side string) error                              // starts one side
	pass   pass                                                          // syncs once, and exits
	wait   func(ctx context.Context, p *pair, limit time.Duration) error // until the remote daemon has compared all
}

func (t tool) title() string { return t.name }

// before is the name of the column of an earlier resonate.
const before = "before"

// toolbox holds all tools, in the order of the table's columns.
var toolbox = []tool{
	{
		name: "resonate", ability: keepsMany, prepare: prepareResonate, start: startResonate,
		daemon: func(p *pair, side string) error { return startDaemon(p, side) }, pass: passResonate, wait: waitResonate,
	},
	{name: "cp", program: "cp", ability: copies, push: pushCp},
	{
		name: "rsync", program: "rsync", ability: updates,
		prepare: prepareSSHD, start: startSSHD, push: overSSH(passRsync("-a")), pass: passRsync("-a"),
	},
	{
		name: "rsync-backup", program: "rsync", ability: updates,
		prepare: prepareSSHD, start: startSSHD, push: overSSH(passRsyncBackup), pass: passRsyncBackup,
	},
	{
		name: "rsync-z", program: "rsync", ability: updates, lineOnly: true,
		prepare: prepareSSHD, start: startSSHD, push: overSSH(passRsync("-az")), pass: passRsync("-az"),
	},
	{
		name: "unison", program: "unison", ability: keepsTwo,
		prepare: prepareUnison, start: startUnison, pass: passUnison,
	},
	{
		name: "mutagen", program: "mutagen", ability: keepsTwo,
		prepare: prepareMutagen, start: startMutagen,
	},
	{
		name: "syncthing", program: "syncthing", ability: keepsTwo,
		prepare: prepareSyncthing, start: startSyncthing, daemon: serveSyncthing,
	},
}

// The sides of folder a and of folder b. Each has a directory of that name in the pair's state.
const (
	near    = "near"
	distant = "far"
)

// A pair is two folders that a tool keeps the same, and what it needs for that.
type pair struct {
	tool     tool
	resonate string // the binary
	root     string
	a, b     string // the folders
	ports    []int  // two, free when the pair was made
	line     *line  // between the two sides
	disks    []disk // of the local and the remote side, or none
	procs    processGroup
	undo     func() // undoes changes outside of root; may be nil
}

// newPair makes two empty folders below work, ready for the tool to be started. With disks, each side's folder
// and state are on a disk of its own.
func newPair(ctx context.Context, t tool, l *line, disks bool, work, resonate string) (*pair, error) {
	root, err := os.MkdirTemp(work, t.name+"-")
	if err != nil {
		return nil, fmt.Errorf("make a folder to work in: %w", err)
	}
	if t.name == before {
		resonate = t.program
	}
	p := &pair{tool: t, line: l, resonate: resonate, root: root, a: filepath.Join(root, "a"), b: filepath.Join(root, "b")}
	if err := p.prepare(ctx, disks); err != nil {
		return nil, errors.Join(err, p.end())
	}
	return p, nil
}

// prepare makes the pair's directories, and does the tool's setup.
func (p *pair) prepare(ctx context.Context, disks bool) (err error) {
	home := p.state("home")
	if err := os.MkdirAll(home, 0o700); err != nil {
		return fmt.Errorf("make a folder to work in: %w", err)
	}
	if disks {
		for _, side := range []string{near, distant} {
			d, err := newDisk(ctx, p.state(side))
			if err != nil {
				return err
			}
			p.disks = append(p.disks, d)
		}
		p.a, p.b = p.state(near, "a"), p.state(distant, "b")
	}
	if err := errors.Join(os.Mkdir(p.a, 0o700), os.Mkdir(p.b, 0o700)); err != nil {
		return fmt.Errorf("make a folder to work in: %w", err)
	}
	if p.ports, err = freePorts(2); err != nil {
		return err
	}
	p.procs.env = []string{"PATH=" + os.Getenv("PATH"), "DBUS_SYSTEM_BUS_ADDRESS=disabled:", "HOME=" + home, "USER=" + os.Getenv("USER"), "LANG=C.UTF-8"}
	if p.procs.log, err = os.Create(filepath.Join(p.root, "log")); err != nil {
		return fmt.Errorf("make a log: %w", err)
	}
	if p.tool.prepare != nil {
		if err := p.tool.prepare(ctx, p); err != nil {
			return fmt.Errorf("prepare %s: %w", p.tool.name, err)
		}
	}
	return nil
}

// state returns the path of a file that the tool keeps outside the folders.
func (p *pair) state(elements ...string) string {
	return filepath.Join(append([]string{p.root, "state"}, elements...)...)
}

// begin starts the tool; one that does not run by itself copies for the first time.
func (p *pair) begin(ctx context.Context) error {
	if p.tool.start != nil {
		if err := p.tool.start(ctx, p); err != nil {
			return err
		}
	}
	return p.push(ctx)
}

// push runs a tool that does not sync by itself.
func (p *pair) push(ctx context.Context) error {
	if p.tool.push == nil {
		return nil
	}
	return p.tool.push(ctx, p)
}

// end stops the tool and removes the pair's files.
func (p *pair) end() error {
	err := p.procs.stop()
	p.procs.log.Close()
	if p.undo != nil {
		p.undo()
	}
	for _, d := range p.disks {
		err = errors.Join(err, d.unmount())
	}
	if e := os.RemoveAll(p.root); err == nil {
		err = e
	}
	return err
}

// missing reports whether the tool is not installed.
func (t tool) missing() bool {
	if t.program == "" {
		return false
	}
	_, err := exec.LookPath(t.program)
	return err != nil
}

func prepareResonate(_ context.Context, p *pair) error {
	for _, kind := range []string{"STATE_HOME", "CONFIG_HOME", "RUNTIME_DIR"} {
		dir := p.state(kind)
		if err := os.Mkdir(dir, 0o700); err != nil {
			return err
		}
		p.procs.env = append(p.procs.env, "XDG_"+kind+"="+dir)
	}
	return nil
}

// stateHome returns the environment variable that puts resonate's state on the disk of a side, if there is one.
func (p *pair) stateHome(side string) string {
	if p.disks == nil {
		side = "STATE_HOME"
	}
	return "XDG_STATE_HOME=" + p.state(side)
}

func startResonate(_ context.Context, p *pair) error { return startDaemons(p) }

// startDaemons starts resonate in both folders, with more flags in the first.
func startDaemons(p *pair, first ...string) error {
	if err := startDaemon(p, distant); err != nil { // the daemons may start in any order
		return err
	}
	return startDaemon(p, near, first...)
}

func startDaemon(p *pair, side string, more ...string) error {
	hosts := []string{p.line.remote(), p.line.near()}
	i, dir := 0, p.b
	if side == near {
		i, dir = 1, p.a
	}
	return p.spawnAt(side, "env", append([]string{
		p.stateHome(side), p.resonate,
		"-dir", dir, "-listen", hosts[i], "-port", fmt.Sprint(p.ports[i]), "-peer", fmt.Sprintf("%s:%d", hosts[1-i], p.ports[1-i]),
	}, more...)...)
}

func waitResonate(ctx context.Context, p *pair, limit time.Duration) error {
	return p.procs.call(ctx, p.resonate, "wait", "-dir", p.b, "-timeout", limit.String())
}

// spawnAt starts a long-running process on one side.
func (p *pair) spawnAt(side, program string, args ...string) error {
	command := append([]string{program}, args...)
	if side == distant {
		command = p.line.atRemoteEnd(command...)
	}
	if err := p.procs.spawn(command[0], command[1:]...); err != nil {
		return err
	}
	p.procs.running[len(p.procs.running)-1].side = side
	return nil
}

func pushCp(ctx context.Context, p *pair) error {
	return p.procs.call(ctx, "cp", "-a", p.a+"/.", p.b)
}
