package service

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// envRuns names a file that counts the runs of the test binary as the host.
const envRuns = "SERVICE_TEST_RUNS"

// TestMain plays a host that fails at its first run, or with "wait" a program that runs until its input ends.
func TestMain(m *testing.M) {
	switch os.Args[len(os.Args)-1] {
	case "host":
		before, _ := os.ReadFile(os.Getenv(envRuns))
		_ = os.WriteFile(os.Getenv(envRuns), append(before, 'x'), 0o600)
		if fmt.Fprintln(os.Stderr, "run", len(before)+1); len(before) == 0 {
			panic("the first run")
		}
	case "-" + SupervisorFlag:
	case "wait":
		_, _ = io.Copy(io.Discard, os.Stdin)
	default:
		os.Exit(m.Run())
	}
}

func supervisorOfThis(t *testing.T, wanted func() bool) Supervisor {
	dir := t.TempDir()
	t.Setenv(envRuns, filepath.Join(dir, "runs"))
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return Supervisor{Program: self, Log: filepath.Join(dir, "logs", "host.log"), Wanted: wanted}
}

func TestSupervisorRestartsUntilACleanExit(t *testing.T) {
	s := supervisorOfThis(t, func() bool { return true })
	s.Run(t.Context())
	log, _ := os.ReadFile(s.Log)
	rest := string(log)
	for _, want := range []string{"run 1\n", "panic: the first run", "restarting the host", "run 2\n"} {
		var found bool
		if _, rest, found = strings.Cut(rest, want); !found {
			t.Fatalf("the log lacks %q in its place:\n%s", want, log)
		}
	}
	if rest != "" {
		t.Errorf("after the clean exit: %s", rest)
	}
}

func TestSupervisorGivesUpAnUnwantedHost(t *testing.T) {
	asked := 0
	supervisorOfThis(t, func() bool { asked++; return asked == 1 }).Run(t.Context())
	if runs, _ := os.ReadFile(os.Getenv(envRuns)); len(runs) != 1 {
		t.Errorf("got %d runs, want 1", len(runs))
	}
}

func TestLogIsRotated(t *testing.T) {
	path := filepath.Join(t.TempDir(), "host.log")
	_, _ = logWriter(path).Write(bytes.Repeat([]byte("x"), LogSize+1))
	fmt.Fprint(logWriter(path), "next")
	now, _ := os.ReadFile(path)
	if old, _ := os.ReadFile(path + ".old"); string(now) != "next" || len(old) != LogSize+1 {
		t.Errorf("the log has %d bytes and the old one %d, want 4 and %d", len(now), len(old), LogSize+1)
	}
}
