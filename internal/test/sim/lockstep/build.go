package lockstep

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
)

// Main is the TestMain of a package whose tests call Run. It rebuilds the package's tests with the patched runtime, and
// runs that binary with the same flags. If this Go toolchain cannot be patched, the tests are skipped with a one-line
// message; under RESONATE_CI=1 they fail.
func Main(m *testing.M) {
	switch {
	case patched != nil:
		os.Exit(m.Run())
	case buildSetting("-race") == "true":
		fmt.Println("skipped: tests in lockstep run without the race detector")
		return
	}
	os.Exit(exitCode(buildAndRun(), os.Getenv("RESONATE_CI") == "1", os.Stdout))
}

// errToolchain means that the patched build has failed. The sources are not the cause: they were just compiled.
var errToolchain = errors.New("the simulator cannot patch this Go toolchain")

// exitCode reports the outcome of the patched tests, and returns the matching exit code.
func exitCode(err error, mustRun bool, out io.Writer) int {
	if err == nil {
		return 0
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return max(exit.ExitCode(), 1) // the tests have printed the reason
	}
	if errors.Is(err, errToolchain) && !mustRun {
		line, _, _ := strings.Cut(err.Error(), "\n")
		fmt.Fprintln(out, "skipped:", line)
		return 0
	}
	fmt.Fprintln(out, err)
	return 1
}

// buildSetting returns the value of a flag with which this binary was built, or "" if it was not given.
func buildSetting(flag string) string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == flag {
				return s.Value
			}
		}
	}
	return ""
}

func buildAndRun() error {
	dir, err := os.MkdirTemp("", "lockstep-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	binary, err := Build(dir, nil)
	if err != nil {
		return fmt.Errorf("%w (%s): %v", errToolchain, runtime.Version(), err)
	}
	tests := Command(binary, os.Args[1:]...)
	tests.Stdout, tests.Stderr = os.Stdout, os.Stderr
	return tests.Run()
}

// Build compiles the tests of the package in the working directory into dir, and returns the binary. The sources, as
// Apply returns them, replace the files at their paths.
func Build(dir string, sources map[string]string) (binary string, err error) {
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return "", fmt.Errorf("ask for GOROOT: %v", err)
	}
	all, err := Apply(filepath.Join(strings.TrimSpace(string(root)), "src"), changesToGo)
	if err != nil {
		return "", fmt.Errorf("internal/test/sim/lockstep/overlay.go does not fit this version of Go: %w", err)
	}
	maps.Copy(all, sources)
	overlay, err := writeOverlay(dir, all)
	if err != nil {
		return "", err
	}
	binary = filepath.Join(dir, "lockstep.test")
	tags, ldflags := "-tags=lockstep,"+buildSetting("-tags"), "-ldflags=-w "+buildSetting("-ldflags")
	build := exec.Command("go", "test", "-c", "-vet=off", ldflags, tags, "-overlay", overlay, "-o", binary)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build in lockstep: %v: %s", err, out)
	}
	return binary, nil
}

// Command returns the command that runs a binary from Build. The garbage collector runs during a simulation only if
// that uses a GiB of memory. Such a run may not be reproducible.
func Command(binary string, args ...string) *exec.Cmd {
	cmd := exec.Command(binary, args...)
	cmd.Env = append(os.Environ(), "TZ=UTC", "GOMAXPROCS=1", "GOGC=off", "GOMEMLIMIT=1GiB", "GODEBUG=gcshrinkstackoff=1")
	return cmd
}
