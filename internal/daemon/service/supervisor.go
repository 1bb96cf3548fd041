package service

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"time"

	"resonate/pkg/sys/process"
	"resonate/pkg/timers"
)

const (
	// SupervisorFlag makes "resonate host" run a Supervisor.
	SupervisorFlag = "supervise"
	// The pause before a restart doubles up to lastPause.
	firstPause, lastPause = time.Second, 16 * time.Second
)

// A Supervisor runs the host where no service manager does. It restarts it after a failure, and keeps its log.
type Supervisor struct {
	Program string      // this program
	Log     string      // the host's log
	Wanted  func() bool // asked before each start
}

// Run returns when the host has exited with 0 or is no longer wanted. When ctx is done, it terminates the host.
func (s Supervisor) Run(ctx context.Context) {
	var failed error
	var pause timers.Backoff
	for s.Wanted() {
		if failed != nil {
			fmt.Fprintf(logWriter(s.Log), "time=%s level=ERROR msg=\"restarting the host\" err=%q\n", time.Now().Format(time.RFC3339), failed)
		}
		began := time.Now()
		if failed = s.runOnce(ctx); time.Since(began) > 10*lastPause {
			pause.Reset()
		}
		if failed == nil || timers.Sleep(ctx, pause.Next(firstPause, lastPause)) != nil {
			return
		}
	}
}

// runOnce runs the host until it exits. The host is detached, so that at a logout it can still close its folders after
// the supervisor has been ended.
func (s Supervisor) runOnce(ctx context.Context) error {
	program := CommandProgram(s.Program)
	cmd, err := process.Detach(func() *exec.Cmd {
		cmd := exec.CommandContext(ctx, program, "host")
		cmd.Dir = filepath.VolumeName(program) + string(filepath.Separator)
		cmd.Stdout, cmd.Stderr = logWriter(s.Log), logWriter(s.Log)
		cmd.Cancel = func() error { return process.Terminate(cmd.Process) }
		return cmd
	})
	if err != nil {
		fmt.Fprintf(logWriter(s.Log), "resonate: start the host: %v\n", err)
		return err
	}
	return cmd.Wait()
}
