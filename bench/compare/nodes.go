package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

const (
	nodeEdits  = 5                // one after the other, each of which all nodes get
	talkAfter  = 2 * time.Second  // what an edit has nodes say to each other is said by then
	settleTime = 30 * time.Second // what nodes tell of themselves after a start is told by then
)

// manyNodes looks at what a node costs, and an edit, as the nodes grow in number. All but the first are told the first
// one's address alone.
func manyNodes(ctx context.Context, s *series, p *pair) error {
	for _, n := range s.o.nodes {
		if err := someNodes(ctx, s, p, n); err != nil {
			return fmt.Errorf("%d nodes: %w", n, err)
		}
		if err := p.crew.stop(); err != nil {
			return err
		}
	}
	return nil
}

func someNodes(ctx context.Context, s *series, p *pair, n int) error {
	add := func(what string, figure float64) {
		s.report.add(fmt.Sprintf("%d nodes, %s", n, what), p.tool.name, figure)
	}
	var dirs []string
	for i := range n {
		dirs = append(dirs, filepath.Join(p.root, fmt.Sprintf("%d-of-%d", i+1, n)))
		if err := os.Mkdir(dirs[i], 0o700); err != nil {
			return err
		}
		first, place := fmt.Sprint(p.ports[0]), []string{"-port", "0"}
		if i == 0 {
			place[1] = first
		} else {
			place = append(place, "-peer", "127.0.0.1:"+first)
		}
		if err := p.crew.spawn(p.resonate, append(place, "-dir", dirs[i], "-listen", "127.0.0.1")...); err != nil {
			return err
		}
	}
	begin := time.Now()
	meshed := func() bool {
		_, all, err := say(ctx, p, dirs)
		return err == nil && all
	}
	if err := p.await(ctx, s.size.patience, time.Second, meshed); err != nil {
		return err
	}
	add("until each is connected to each, s", time.Since(begin).Seconds())
	if err := pauseFor(ctx, min(settleTime, 10*s.size.idle)); err != nil {
		return err
	}
	if err := atRest(ctx, s, p, n, add); err != nil {
		return err
	}
	return editsForAll(ctx, p, dirs, add)
}

// atRest adds what each of n nodes uses while nothing happens.
func atRest(ctx context.Context, s *series, p *pair, n int, add func(string, float64)) error {
	each := float64(n) * s.size.idle.Minutes()
	cpu := p.crew.cpu()
	sent, wired := s.traffic()
	if err := pauseFor(ctx, s.size.idle); err != nil {
		return err
	}
	if after, _ := s.traffic(); wired {
		add("KiB a minute that each sends at rest", float64(after-sent)/1024/each)
	}
	add("CPU time a minute of each at rest, ms", float64((p.crew.cpu()-cpu).Milliseconds())/each)
	if memory, ok := p.crew.memory(); ok {
		add("memory of each (PSS), MiB", float64(memory)/(1<<20)/float64(n))
	}
	return nil
}

// editsForAll writes a small file at one node, again and again, and waits until the last of the others has it.
func editsForAll(ctx context.Context, p *pair, dirs []string, add func(string, float64)) error {
	before, meshed, err := say(ctx, p, dirs)
	if err != nil {
		return err
	}
	var took []float64
	for i := range nodeEdits {
		content := fmt.Appendf(nil, "edit %d", i)
		var want []condition
		for _, dir := range dirs {
			want = append(want, reads(filepath.Join(dir, "edited"), 0, content))
		}
		begin := time.Now()
		if err := replace(filepath.Join(dirs[len(dirs)-1], "edited"), content); err != nil {
			return err
		}
		if err := p.await(ctx, editTime, lookOften, want...); err != nil {
			return err
		}
		took = append(took, time.Since(begin).Seconds()*1000)
		if err := pauseFor(ctx, talkAfter); err != nil {
			return err
		}
	}
	add("edit until the last has it, p50, ms", percentile(took, 50))
	after, still, err := say(ctx, p, dirs)
	if err != nil {
		return err
	}
	if !meshed || !still {
		return errors.New("some nodes have lost each other: the messages are not counted")
	}
	add("messages for an edit", float64(after-before)/nodeEdits)
	return nil
}

// say returns how many messages the daemons of the folders have sent, all in all; 0 if not each is connected to all
// others.
func say(ctx context.Context, p *pair, dirs []string) (messages int, meshed bool, err error) {
	for _, dir := range dirs {
		ask := exec.CommandContext(ctx, p.resonate, "status", "-json", "-dir", dir)
		ask.Env = p.crew.env
		text, err := ask.Output()
		if err != nil {
			return 0, false, fmt.Errorf("resonate status: %w", err)
		}
		var status struct {
			Messages int `json:"messages_sent"`
			Peers    []struct{ State string }
		}
		if err := json.Unmarshal(text, &status); err != nil {
			return 0, false, fmt.Errorf("resonate status -json: %w", err)
		}
		messages += status.Messages
		connected := 0
		for _, peer := range status.Peers {
			if peer.State == "connected" {
				connected++
			}
		}
		if connected < len(dirs)-1 {
			return 0, false, nil
		}
	}
	return messages, true, nil
}
