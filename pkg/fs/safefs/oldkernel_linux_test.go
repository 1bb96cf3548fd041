//go:build !portable

package safefs

import (
	"errors"
	"math"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/test/level"
	"resonate/pkg/sys/kernel"
)

// TestOnOldKernels runs this package's other tests, among them those of links and races, under seccomp filters.
func TestOnOldKernels(t *testing.T) {
	level.E2E(t)
	filter := t.TempDir() + "/oldkernel"
	if out, err := exec.Command("go", "build", "-o", filter, "resonate/internal/test/oldkernel").CombinedOutput(); err != nil {
		t.Fatalf("build oldkernel: %v: %s", err, out)
	}
	for flags, lacks := range map[string]string{
		"3.10": "renameat2 statx openat2", "-eperm 3.10": "renameat2 statx openat2", "4.4": "statx openat2", "5.4": "openat2",
	} {
		t.Run(flags, func(t *testing.T) {
			cmd := exec.Command(filter, append(strings.Fields(flags), os.Args[0], "-test.skip=TestOnOldKernels")...)
			cmd.Env = append(os.Environ(), "RESONATE_TEST_LACKS="+lacks)
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%v: %s", err, out)
			}
		})
	}
}

// TestFilteredCallsAreReported checks something only below TestOnOldKernels.
func TestFilteredCallsAreReported(t *testing.T) {
	missing := strings.Join(kernel.Missing(), "\n")
	for call := range strings.FieldsSeq(os.Getenv("RESONATE_TEST_LACKS")) {
		if !strings.Contains(missing, call) {
			t.Errorf("missing safeguards: %q, want %s among them", missing, call)
		}
	}
}

func TestOpenersRefuseDotDot(t *testing.T) {
	eachOpener(t, func(t *testing.T, r *Root, dir string) {
		must(t, os.Mkdir(dir+"/d", 0o755))
		for _, path := range []string{"..", "d/../.."} {
			_, err := r.open(r.fd, path, dirFlags, 0)
			wantError(t, path, err, ErrOutside)
		}
	})
}

func TestBindMountIsKnown(t *testing.T) {
	level.E2E(t)
	dir := t.TempDir()
	r := openTest(t, dir, openBeneath)
	must(t, os.Mkdir(dir+"/plain", 0o755))
	must(t, os.Mkdir(dir+"/bound", 0o755))
	if err := unix.Mount(dir+"/plain", dir+"/bound", "", unix.MS_BIND, ""); err != nil {
		level.Unable(t, "no mounts here: "+err.Error())
	}
	defer unix.Unmount(dir+"/bound", unix.MNT_DETACH)
	for path, want := range map[string]bool{"plain": false, "bound": true} {
		if is, err := r.IsMount(path); is != want || err != nil || r.IsKnownMount(path) != want {
			t.Errorf("%s: IsMount = %v, %v, IsKnownMount = %v, want %v", path, is, err, r.IsKnownMount(path), want)
		}
	}
}

// TestBeyond32Bits matters with GOARCH=386 or arm.
func TestBeyond32Bits(t *testing.T) {
	const size = 5 << 30
	mtime := time.Date(2040, 2, 3, 4, 5, 6, 7, time.UTC).UnixNano()
	eachOpener(t, func(t *testing.T, r *Root, dir string) {
		f, err := r.Create("t", "large", 0o600)
		must(t, err)
		defer f.Close()
		must(t, f.Truncate(size))
		for how, set := range map[string]func(int64) error{
			"by name":       func(ns int64) error { return r.SetMTime("t", "large", ns) },
			"by descriptor": func(ns int64) error { return fchmodMTime(f, 0o600, ns) },
		} {
			const last = math.MaxInt32 * 1e9
			must(t, set(last))
			want, err := mtime, set(mtime)
			if kernel.ShortTimes() && errors.Is(err, kernel.ErrTime) {
				want, err = last, nil
			}
			must(t, err)
			byName, err := r.Lstat("large")
			must(t, err)
			if open, err := Fstat(f); err != nil || open != byName || open.MTime != want || open.Size != size {
				t.Errorf("%s: got %+v and %+v, %v, want the mtime %d and 5 GiB", how, byName, open, err, want)
			}
		}
	})
}
