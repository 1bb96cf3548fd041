//go:build unix

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

const (
	guestCount = 20
	guestFiles = 1000 // in the folder that is shared
	guestEdits = 100  // enough for the clock ticks in which CPU time is counted
)

// manyGuests measures what guests cost the one member that serves them: first with one guest, and then with all.
func manyGuests(ctx context.Context, s *series, p *pair) error {
	dirs := []string{filepath.Join(p.root, "member")}
	if err := os.Mkdir(dirs[0], 0o700); err != nil {
		return err
	}
	for i := range guestFiles {
		if err := os.WriteFile(filepath.Join(dirs[0], fmt.Sprint(i)), fmt.Appendf(nil, "file %d", i), 0o600); err != nil {
			return err
		}
	}
	if err := p.procs.spawn(p.resonate, "-dir", dirs[0], "-port", fmt.Sprint(p.ports[0]), "-listen", "127.0.0.1"); err != nil {
		return err
	}
	member := &processGroup{running: p.procs.running[len(p.procs.running)-1:]}
	for n := 1; n <= guestCount; n++ {
		dirs = append(dirs, filepath.Join(p.root, fmt.Sprint("guest-", n)))
		if err := startGuest(ctx, s, p, dirs[0], dirs[n]); err != nil {
			return fmt.Errorf("guest %d: %w", n, err)
		}
		if n == 1 || n == guestCount {
			if err := costOfGuests(ctx, s, p, member, dirs); err != nil {
				return fmt.Errorf("%d guests: %w", n, err)
			}
		}
	}
	return nil
}

// startGuest has a new daemon for dir join the one of from, and waits until it has all files.
func startGuest(ctx context.Context, s *series, p *pair, from, dir string) error {
	var invitation struct{ Code string }
	invited := func() bool {
		invite := exec.CommandContext(ctx, p.resonate, "invite", "-read-only", "-json", "-dir", from)
		invite.Env = p.procs.env
		text, err := invite.Output()
		return err == nil && json.Unmarshal(text, &invitation) == nil
	}
	if err := p.await(ctx, s.size.stepTimeout, time.Second/10, invited); err != nil {
		return err
	}
	if err := p.procs.spawn(p.resonate, "join", fmt.Sprint("127.0.0.1:", p.ports[0]), invitation.Code, "-dir", dir, "-listen", "127.0.0.1"); err != nil {
		return err
	}
	var want []condition
	for i := range guestFiles {
		want = append(want, reads(filepath.Join(dir, fmt.Sprint(i)), 0, fmt.Appendf(nil, "file %d", i)))
	}
	return p.await(ctx, s.size.stepTimeout, time.Second/10, want...)
}

// costOfGuests reports what the member uses. Its folder is the first of dirs.
func costOfGuests(ctx context.Context, s *series, p *pair, member *processGroup, dirs []string) error {
	add := func(what string, figure float64) {
		s.report.add(fmt.Sprintf("guests: %d, %s", len(dirs)-1, what), p.tool.name, figure)
	}
	if err := pauseFor(ctx, min(settleTime, 10*s.size.idle)); err != nil {
		return err
	}
	cpu, span := member.cpu(), 2*s.size.idle
	if err := pauseFor(ctx, span); err != nil {
		return err
	}
	add("the member's CPU time a minute at rest, ms", float64((member.cpu()-cpu).Milliseconds())/span.Minutes())
	if memory, ok := member.memory(); ok {
		add("its memory (PSS), MiB", float64(memory)/(1<<20))
	}
	cpu = member.cpu()
	var took []float64
	for i := range guestEdits {
		content := fmt.Appendf(nil, "edit %d for %d", i, len(dirs))
		var want []condition
		for _, dir := range dirs[1:] {
			want = append(want, reads(filepath.Join(dir, "edited"), 0, content))
		}
		begin := time.Now()
		if err := replace(filepath.Join(dirs[0], "edited"), content); err != nil {
			return err
		}
		if err := p.await(ctx, editTime, pollFast, want...); err != nil {
			return err
		}
		took = append(took, time.Since(begin).Seconds()*1000)
		if err := pauseFor(ctx, time.Second/5); err != nil { // so that it is no burst
			return err
		}
	}
	add("its CPU time for an edit, ms", float64((member.cpu()-cpu).Milliseconds())/guestEdits)
	add("edit until the last guest has it, p50, ms", percentile(took, 50))
	return nil
}
