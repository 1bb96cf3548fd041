package sim

import (
	"bytes"
	"cmp"
	"encoding/gob"
	"errors"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/test/sim/lockstep"
)

// A worker runs scripts in a process of its own. So several run at once, and a panic of the product is a fault like
// any other.
type worker struct {
	binary string // "": this one
	env    []string
	here   *testing.T // not nil: it runs scripts in this process after all

	process  *exec.Cmd // nil: none runs
	pipe     *os.File  // of the outcomes
	orders   *gob.Encoder
	outcomes *gob.Decoder
	spent    time.Duration // of a processor, on all runs
	output   bytes.Buffer
}

// An order asks a worker for one run.
type order struct {
	Script script
	Logs   bool
}

// workerVariable is set in the environment of a worker. The worker reads orders from its standard input, and writes
// outcomes to the descriptor 3.
const workerVariable = "RESONATE_SIM_WORKER"

// serveOrders is the worker's side. It ends the process when the orders end.
func serveOrders(t *testing.T) {
	orders, outcomes := gob.NewDecoder(os.Stdin), gob.NewEncoder(os.NewFile(3, "outcomes"))
	for {
		var o order
		if orders.Decode(&o) != nil || outcomes.Encode(o.run(t)) != nil {
			os.Exit(0)
		}
	}
}

func (o order) run(t *testing.T) outcome {
	return simulate(t, o.Script.Seed, o.Logs, func(c *cluster) { c.play(o.Script.Lines...) })
}

// hangTime is how much of a processor a run may take. On a busy machine, the time of day says little.
const hangTime = 45 * time.Second

func (w *worker) run(o order) (out outcome) {
	if w.here != nil {
		return o.run(w.here)
	}
	if w.process == nil {
		if err := w.start(); err != nil {
			return outcome{Faults: []fault{{"simulator", err.Error()}}}
		}
	}
	process, done := w.process.Process, make(chan struct{})
	before := processorTime(process)
	go func() {
		for sleep(done, time.Second) {
			if processorTime(process)-before > hangTime {
				_ = process.Signal(syscall.SIGQUIT) // else it has ended
			}
		}
	}()
	answered := w.orders.Encode(o) == nil && w.outcomes.Decode(&out) == nil
	close(done)
	w.spent += max(0, processorTime(process)-before)
	if answered {
		return out
	}
	w.stop()
	return outcome{Faults: []fault{{"crash", causeOfCrash(w.output.String())}}, Log: w.output.String()}
}

// processorTime reads the clock of a process that clock_getcpuclockid(3) names.
func processorTime(p *os.Process) time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(int32(^p.Pid<<3|2), &t) // zero: the process has ended
	return time.Duration(t.Nano())
}

func (w *worker) start() error {
	cmd := lockstep.Command(cmp.Or(w.binary, os.Args[0]), "-test.run=^TestRandomClusters$")
	cmd.Env = slices.Concat(cmd.Env, w.env, []string{workerVariable + "=1"})
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // a run that spins reads no more orders
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	local, remote, err := os.Pipe()
	if err != nil {
		return err
	}
	defer remote.Close()
	w.output.Reset()
	cmd.Stderr, cmd.ExtraFiles = &w.output, []*os.File{remote}
	if err := cmd.Start(); err != nil {
		return errors.Join(err, local.Close())
	}
	w.process, w.pipe, w.orders, w.outcomes = cmd, local, gob.NewEncoder(stdin), gob.NewDecoder(local)
	return nil
}

func (w *worker) stop() {
	if w.process != nil {
		_ = w.process.Process.Kill() // else it has ended by itself
		_ = w.process.Wait()         // its output tells why
		w.pipe.Close()
		w.process = nil
	}
}

// causeOfCrash cuts what a worker has printed down to its first line and the goroutine that ran.
func causeOfCrash(output string) string {
	return firstLines(output, 1) + firstLines(runningGoroutine.FindString(output), 40)
}

// runningGoroutine matches the traceback of one that ran, or was preempted for a moment.
var runningGoroutine = regexp.MustCompile(`goroutine .*\[(running|runnable, synctest).*\n(.+\n)+`)

func firstLines(text string, most int) string {
	lines := strings.SplitAfter(strings.TrimSpace(text), "\n")
	return strings.Join(lines[:min(most, len(lines))], "")
}
