package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"strings"
	"syscall"
	"time"

	"resonate/internal/control"
)

// handOverRounds is how often the voter of a run with two nodes stops or pauses.
const handOverRounds = 4

// handOvers has the only voter stop or pause, again and again. In each round but the first, something goes wrong in the
// middle of that: the one or the other is killed, or both, or the line is cut.
func (p *lockPlay) handOvers() {
	for round := range handOverRounds {
		giver := p.voter()
		pause(time.Duration(p.r.IntN(200)) * time.Millisecond)
		disruption := []string{"giver killed", "giver killed", "recipient killed", "recipient killed", "both killed", "cut"}[p.r.IntN(6)]
		if round == 0 {
			disruption = "undisturbed"
		}
		before := p.daemons[giver].handedOver()
		p.handOver(giver, disruption)
		p.count(fmt.Sprintf("vote given: %v, %s", p.daemons[giver].handedOver() > before, disruption))
	}
}

// voter waits until both nodes have locks, and returns which of them votes.
func (p *lockPlay) voter() int {
	p.until(time.Minute, p.together)
	if q, err := p.daemons[0].locks().Quorum(p.t.Context()); err == nil && votesAmong(q, 1) {
		return 0
	}
	return 1
}

// handedOver returns how often the daemon has logged that it gave its vote away.
func (d *daemon) handedOver() int {
	log, _ := os.ReadFile(d.log)
	return strings.Count(string(log), "the vote on locks was handed over")
}

// handOver is one round. At its end both nodes run again.
func (p *lockPlay) handOver(i int, disruption string) {
	giver, recipient := p.daemons[i], p.daemons[1-i]
	pauses := p.r.IntN(4) == 0
	delay := time.Duration(float64(time.Millisecond) * math.Pow(30, p.r.Float64())) // a hand-over takes some milliseconds
	p.note("%d leaves (pause: %v), after %v: %s", i, pauses, delay.Round(100*time.Microsecond), disruption)
	left := p.leave(giver, pauses)
	pause(delay)
	switch disruption {
	case "giver killed":
		giver.kill()
	case "recipient killed":
		recipient.kill()
	case "both killed":
		giver.kill()
		recipient.kill()
	case "cut":
		p.split([]int{i}, false, 300*time.Millisecond)
	}
	<-left
	if !pauses {
		giver.kill() // it has exited; this reaps it
	}
	for _, i := range p.r.Perm(2) {
		pause(time.Duration(p.r.IntN(300)) * time.Millisecond) // the other one may grant locks meanwhile
		if d := p.daemons[i]; d.locks() == nil {
			d.start(envLocks + "=" + clusterLocks)
		}
	}
	if _, err := control.Resume(p.t.Context(), giver.locks()); err != nil {
		p.t.Errorf("resume %s: %v", giver.name, err)
	}
}

// leave has a daemon begin to stop or to pause. The channel is closed when that is over.
func (p *lockPlay) leave(d *daemon, pauses bool) <-chan struct{} {
	if !pauses {
		if err := d.cmd.Process.Signal(syscall.SIGTERM); err != nil {
			p.t.Errorf("stop %s: %v", d.name, err)
		}
		return d.ended
	}
	done, client := make(chan struct{}), d.locks()
	go func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(context.Background(), askFor)
		defer cancel()
		_, _ = control.Pause(ctx, client, 0) // it may be killed meanwhile
	}()
	return done
}
