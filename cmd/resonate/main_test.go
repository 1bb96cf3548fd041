package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"go.uber.org/goleak"

	"resonate/internal/daemon/admin"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/runner"
	"resonate/internal/test/level"
)

func TestMain(m *testing.M) {
	runner.Instrument = instrumentFromEnv // daemons in tests are this binary, executed again
	runner.LockerOf = lockerFromEnv
	runner.NameWait = time.Minute
	testscript.Main(noLeaks{m}, programs)
}

// programs are what this binary can run as, by the name that it is executed under.
var programs = map[string]func(){"resonate": main}

// noLeaks fails a test run that leaves goroutines behind.
type noLeaks struct{ m *testing.M }

func (n noLeaks) Run() int {
	// Where hangups are ignored, as under nohup(1), the daemons that tests start would ignore them, too. What this
	// process takes notice of is as usual in those.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	level.Parallel(12)
	code := n.m.Run()
	if err := goleak.Find(); err != nil && code == 0 {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return code
}

// TestScripts runs the command line as users do; see testdata/script. scriptCommands lists the commands that
// scripts have besides those of testscript. With them a script needs no shell, and also runs on Windows.
func TestScripts(t *testing.T) { runScripts(t, "testdata/script") }

// TestLongScripts runs the scripts that take seconds, because they start many nodes.
func TestLongScripts(t *testing.T) {
	level.E2E(t)
	runScripts(t, "testdata/script/e2e")
}

func runScripts(t *testing.T, dir string) {
	if testing.Short() {
		t.Skip("hundreds of commands, each a process")
	}
	t.Parallel()
	testscript.Run(t, testscript.Params{
		Dir: dir,
		Setup: func(e *testscript.Env) error {
			program, err := exec.LookPath("resonate")
			if err != nil {
				return err
			}
			e.Setenv("BIN", filepath.Dir(program)) // for scripts that want nothing else in PATH
			home := filepath.Join(e.WorkDir, "home")
			e.Setenv("HOME", home)
			if runtime.GOOS == "windows" { // the same directories as on Unix
				e.Setenv("USERPROFILE", home)
				e.Setenv("LOCALAPPDATA", filepath.Join(home, ".local", "state"))
				e.Setenv("XDG_CONFIG_HOME", filepath.Join(home, ".config"))
			}
			e.Defer(func() { stopFolders(home) })
			e.Setenv("GORACE", "atexit_sleep_ms=0") // a second for each command otherwise
			return nil
		},
		Cmds: scriptCommands,
	})
}

// stopFolders stops the host and the daemons that a test has left in the background.
func stopFolders(home string) {
	h := config.Homes{State: home + "/.local/state", Config: home + "/.config"}
	_, _, _ = admin.New(h, func(string) string { return home }).StopAll(context.Background()) // they may be gone
}
