//go:build unix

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
	nodesAtOnce = 5                // how many nodes are started at a time
	nodeEdits   = 3                // sequential edits, each of which all nodes receive
	talkAfter   = 2 * time.Second  // a node that is silent this long has finished with an edit
	settleTime  = 30 * time.Second // time for the nodes' startup messages to end
)

// manyNodes measures the cost of a node and of an edit as the number of nodes grows. All other nodes get only the first
// one's address.
func manyNodes(ctx context.Context, s *series, p *pair) error {
	for _, n := range s.o.nodes {
		if err := someNodes(ctx, s, p, n); err != nil {
			return fmt.Errorf("%d nodes: %w", n, err)
		}
		if err := p.procs.stop(); err != nil {
			return err
		}
	}
	return nil
}

func someNodes(ctx context.Context, s *series, p *pair, n int) error {
	add := func(what string, figure float64) {
		s.report.add(fmt.Sprintf("%d nodes, %s", n, what), p.tool.name, figure)
	}
	dirs, err := startNodes(ctx, s, p, n)
	if err != nil {
		return err
	}
	if err := pauseFor(ctx, min(settleTime, 10*s.size.idle)); err != nil {
		return err
	}
	if err := atRest(ctx, s, p, n, add); err != nil {
		return err
	}
	return editsForAll(ctx, p, dirs, add)
}

// startNodes starts n daemons, a few at a time: one machine has to do the handshakes of all. It returns their folders
// when each is connected to each.
func startNodes(ctx context.Context, s *series, p *pair, n int) (dirs []string, err error) {
	for i := range n {
		dirs = append(dirs, filepath.Join(p.root, fmt.Sprintf("%d-of-%d", i+1, n)))
		if err := os.Mkdir(dirs[i], 0o700); err != nil {
			return nil, err
		}
		place := []string{"-port", fmt.Sprint(p.ports[0])}
		if i > 0 {
			place = []string{"-port", "0", "-peer", fmt.Sprint("127.0.0.1:", p.ports[0])}
		}
		if err := p.procs.spawn(p.resonate, append(place, "-dir", dirs[i], "-listen", "127.0.0.1")...); err != nil {
			return nil, err
		}
		if len(dirs)%nodesAtOnce != 0 && len(dirs) < n {
			continue
		}
		meshed := func() bool {
			_, all, err := messagesSent(ctx, p, dirs[i-i%nodesAtOnce:], i)
			return err == nil && all
		}
		if err := p.await(ctx, s.size.stepTimeout, time.Second/2, meshed); err != nil {
			return nil, err
		}
	}
	return dirs, nil
}

// atRest reports what each of n idle nodes uses. It measures for a whole minute: all block connections send their
// keep-alives at the same second of each minute, and a shorter time would count all of them or none.
func atRest(ctx context.Context, s *series, p *pair, n int, add func(string, float64)) error {
	span := 2 * s.size.idle
	each := float64(n) * span.Minutes()
	cpu := p.procs.cpu()
	sent, wired := s.traffic()
	if err := pauseFor(ctx, span); err != nil {
		return err
	}
	if after, _ := s.traffic(); wired {
		add("KiB a minute that each sends at rest", float64(after-sent)/1024/each)
	}
	add("CPU time a minute of each at rest, ms", float64((p.procs.cpu()-cpu).Milliseconds())/each)
	if memory, ok := p.procs.memory(); ok {
		add("memory of each (PSS), MiB", float64(memory)/(1<<20)/float64(n))
	}
	return nil
}

// editsForAll writes a small file at one node, repeatedly, and waits until the last of the others has it.
func editsForAll(ctx context.Context, p *pair, dirs []string, add func(string, float64)) error {
	before, meshed, err := messagesSent(ctx, p, dirs, len(dirs)-1)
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
		if err := p.await(ctx, editTime, pollFast, want...); err != nil {
			return err
		}
		took = append(took, time.Since(begin).Seconds()*1000)
		if err := awaitSilence(ctx, p, dirs[0]); err != nil {
			return err
		}
	}
	add("edit until the last has it, p50, ms", percentile(took, 50))
	after, still, err := messagesSent(ctx, p, dirs, len(dirs)-1)
	if err != nil {
		return err
	}
	if !meshed || !still {
		return errors.New("some nodes have lost each other: the messages are not counted")
	}
	add("messages for an edit", float64(after-before)/nodeEdits)
	return nil
}

// awaitSilence returns when the daemon of a folder has ceased to send messages.
func awaitSilence(ctx context.Context, p *pair, dir string) error {
	for before := -1; ; {
		sent, _, err := messagesSent(ctx, p, []string{dir}, 0)
		if err != nil || sent == before {
			return err
		}
		before = sent
		if err := pauseFor(ctx, talkAfter); err != nil {
			return err
		}
	}
}

// messagesSent returns the total number of messages that the folders' daemons have sent. It returns 0 and false unless
// each is connected to at least peers peers.
func messagesSent(ctx context.Context, p *pair, dirs []string, peers int) (messages int, meshed bool, err error) {
	for _, dir := range dirs {
		ask := exec.CommandContext(ctx, p.resonate, "status", "-json", "-dir", dir)
		ask.Env = p.procs.env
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
		if connected < peers {
			return 0, false, nil
		}
	}
	return messages, true, nil
}
