package lockstep

import (
	"context"
	cryptorand "crypto/rand"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"resonate/internal/test/level"
)

func TestMain(m *testing.M) {
	if !level.SkipsSlowPackage() { // it compiles Go's runtime and all that it imports again
		Main(m)
	}
}

// race returns the outcome of goroutines that race in every way.
func race(t *testing.T, seed uint64) string {
	var log strings.Builder
	Run(t, seed, func(*testing.T) {
		numbers := make(map[*int]string)
		for i := range 20 {
			numbers[new(i)] = fmt.Sprint(i)
		}
		closed := make(chan int)
		close(closed)
		var all sync.WaitGroup
		for _, name := range numbers {
			all.Go(func() {
				time.Sleep(time.Second)
				select {
				case <-closed:
					fmt.Fprintln(&log, name, rand.Int())
				case <-closed:
					fmt.Fprintln(&log, name, cryptorand.Text())
				}
			})
		}
		all.Wait()
	})
	return log.String()
}

func TestSeedGivesTheOrder(t *testing.T) {
	first, other, again := race(t, 1), race(t, 2), race(t, 1)
	if first != again || first == other {
		t.Errorf("seed 1:\n%s\nseed 2:\n%s\nseed 1 again:\n%s", first, other, again)
	}
}

func TestKernelIsInherited(t *testing.T) {
	Run(t, 1, func(t *testing.T) {
		refuse := func(uintptr, [6]uintptr) (uintptr, syscall.Errno, bool) { return 0, syscall.EDOM, true }
		errs := make(chan error)
		try := func() { errs <- syscall.Chdir(".") }
		ctx, cancel := context.WithCancel(t.Context())
		On(refuse, func() {
			go try()
			time.AfterFunc(time.Second, try)
			context.AfterFunc(ctx, try)
		})
		cancel()
		for range 3 {
			if err := <-errs; err != syscall.EDOM {
				t.Errorf("got %v, want the answer of the simulated kernel", err)
			}
		}
		if err := syscall.Chdir("."); err != nil {
			t.Errorf("after On: %v", err)
		}
	})
}

// TestArgumentsMoveWithTheStack has the real kernel write into the small stack of a new goroutine.
func TestArgumentsMoveWithTheStack(t *testing.T) {
	Run(t, 1, func(t *testing.T) {
		pass := func(uintptr, [6]uintptr) (uintptr, syscall.Errno, bool) { return 0, 0, false }
		modes := make(chan uint32)
		On(pass, func() {
			go func() {
				var st syscall.Stat_t
				_ = syscall.Stat(".", &st)
				modes <- st.Mode
			}()
		})
		if mode := <-modes; mode&syscall.S_IFMT != syscall.S_IFDIR {
			t.Errorf("got the mode %o, want that of a directory", mode)
		}
	})
}

func TestMissingAnchorIsNamed(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/f.go", []byte("twice twice"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, anchor := range []string{"never", "twice"} {
		_, err := Apply(dir, []Substitution{{File: "f.go", Old: anchor}})
		if err == nil || !strings.Contains(err.Error(), anchor) {
			t.Errorf("got %v, want an error that names %q", err, anchor)
		}
	}
}

func TestToolchainThatCannotBePatched(t *testing.T) {
	unfit := fmt.Errorf("%w: first line\nsecond line", errToolchain)
	for _, row := range []struct {
		name        string
		err         error
		ci          bool
		code, lines int
	}{
		{"skips", unfit, false, 0, 1},
		{"fails in CI", unfit, true, 1, 2},
		{"other errors always fail", os.ErrPermission, false, 1, 1},
	} {
		var out strings.Builder
		if code := exitCode(row.err, row.ci, &out); code != row.code || strings.Count(out.String(), "\n") != row.lines {
			t.Errorf("%s: got code %d and %q, want code %d and %d lines", row.name, code, &out, row.code, row.lines)
		}
	}
}
