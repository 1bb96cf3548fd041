package lockstep

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

// Main is the TestMain of a package whose tests call Run. It builds the package's tests once more, in lockstep, and
// has that binary run them with the same flags.
func Main(m *testing.M) {
	switch {
	case patched != nil:
		os.Exit(m.Run())
	case withRaceDetector():
		fmt.Println("skipped: tests in lockstep run without the race detector")
		return
	}
	err := buildAndRun()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		os.Exit(max(exit.ExitCode(), 1))
	} else if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func withRaceDetector() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

func buildAndRun() error {
	dir, err := os.MkdirTemp("", "lockstep-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	binary, err := Build(dir, nil)
	if err != nil {
		return err
	}
	tests := Command(binary, os.Args[1:]...)
	tests.Stdout, tests.Stderr = os.Stdout, os.Stderr
	return tests.Run()
}

// Build compiles the tests of the package in the working directory into dir, and returns the binary. The sources, as
// Apply returns them, stand in for the files at their paths.
func Build(dir string, sources map[string]string) (binary string, err error) {
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return "", fmt.Errorf("ask for GOROOT: %v", err)
	}
	all, err := Apply(filepath.Join(strings.TrimSpace(string(root)), "src"), changesToGo)
	if err != nil {
		return "", fmt.Errorf("sim/lockstep/overlay.go does not fit this version of Go: %w", err)
	}
	maps.Copy(all, sources)
	overlay, err := writeOverlay(dir, all)
	if err != nil {
		return "", err
	}
	binary = filepath.Join(dir, "lockstep.test")
	build := exec.Command("go", "test", "-c", "-vet=off", "-ldflags=-w", "-tags=lockstep", "-overlay", overlay, "-o", binary)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build in lockstep: %v\n%s", err, out)
	}
	return binary, nil
}

// Command returns the command that runs a binary of Build. Only a run that takes a GiB of memory is collected
// before its end, and may then take another course each time.
func Command(binary string, args ...string) *exec.Cmd {
	cmd := exec.Command(binary, args...)
	cmd.Env = append(os.Environ(), "TZ=UTC", "GOMAXPROCS=1", "GOGC=off", "GOMEMLIMIT=1GiB", "GODEBUG=gcshrinkstackoff=1")
	return cmd
}
