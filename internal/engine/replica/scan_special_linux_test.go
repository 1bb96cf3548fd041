package replica

import (
	"context"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/control"
	"resonate/internal/test/level"
)

// They must not keep anything else from syncing.
func TestSpecialFilesAreReportedAndLeftAlone(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name string
		make func(t *testing.T, full string)
	}{
		{"pipe", func(t *testing.T, full string) {
			if err := unix.Mkfifo(full, 0o600); err != nil {
				t.Fatal(err)
			}
		}},
		{"socket", func(t *testing.T, full string) {
			fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM, 0)
			if err != nil {
				t.Fatal(err)
			}
			defer unix.Close(fd)
			dir, err := os.Open(strings.TrimSuffix(full, "/x")) // a socket's path has 107 bytes at most
			if err != nil {
				t.Fatal(err)
			}
			defer dir.Close()
			l, err := net.Listen("unix", "/proc/self/fd/"+strconv.Itoa(int(dir.Fd()))+"/x")
			if err != nil {
				t.Fatal(err)
			}
			l.(*net.UnixListener).SetUnlinkOnClose(false)
			l.Close()
		}},
		{"device", func(t *testing.T, full string) {
			level.E2E(t)
			needsRoot(t)
			if err := unix.Mknod(full, unix.S_IFCHR|0o600, int(unix.Mkdev(1, 3))); err != nil {
				skip(t, "no devices here: %v", err)
			}
		}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := newNode(t, "a", tree{"d/file": "content", "d/y": "to be replaced"}), startNode(t, "b", nil)
			row.make(t, a.path("d")+"/x")
			a.start()
			connect(a, b)
			reported := func(p string) func() bool {
				return func() bool {
					for _, problem := range a.status().Problems {
						if problem.Path == p && problem.Cause != "" && problem.Remedy != "" {
							return true
						}
					}
					return false
				}
			}
			until(t, "it is reported", reported("d/x"))
			until(t, "the rest is there", func() bool { return hasContent(b.tree(), "content") && hasContent(b.tree(), "to be replaced") })
			special := func(p string) {
				t.Helper()
				if info, err := os.Lstat(a.path(p)); err != nil || info.Mode().IsRegular() || info.IsDir() {
					t.Errorf("%s is %v, %v, want it as it was", p, info, err)
				}
				if _, err := os.Lstat(b.path(p)); err == nil {
					t.Errorf("%s is at b", p)
				}
			}
			special("d/x")
			a.rename("d/x", "d/y") // over a file: that is deleted
			until(t, "it is reported where it is now", reported("d/y"))
			until(t, "the file is deleted", func() bool { return !hasContent(b.tree(), "to be replaced") })
			special("d/y")
			b.write("d/y", "the peer's") // what comes in does not replace it
			until(t, "the version is known", func() bool {
				var waits bool
				a.inLoop(func(r *Replica) { waits = len(r.at("d/y").incoming) > 0 && r.at("d/y").incoming[0].local > 2 })
				return waits
			})
			until(t, "it is reported", reported("d/y"))
			if info, err := os.Lstat(a.path("d/y")); err != nil || info.Mode().IsRegular() {
				t.Errorf("d/y is %v, %v, want it as it was", info, err)
			}
			a.remove("d/y")
			holds(t, tree{"d/file": "content", "d/y": "the peer's"}, a, b)
			until(t, "nothing is left to be reported", func() bool { return len(a.status().Problems) == 0 })
		})
	}
}

// A peer edits a file in a directory that a pipe has replaced here.
func TestVersionWaitsForAPipeInItsDirectorysPlace(t *testing.T) {
	t.Parallel()
	a, b, w := apart(t, tree{"d/f": "1"})
	a.remove("d")
	if err := unix.Mkfifo(a.path("d"), 0o600); err != nil {
		t.Fatal(err)
	}
	until(t, "d is known to have gone", func() bool { return !a.entry("d/f").Live() })
	b.write("d/f", "2")
	w.restore()
	until(t, "a has heard of it, and answers", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		why, err := a.replica().Why(ctx, control.WhyQuery{Path: "d/f"})
		if err != nil {
			t.Fatal(err)
		}
		return len(why.Incoming) > 0 && why.Incoming[0].Waits != ""
	})
	a.awaitRead()
	if err := os.Remove(a.path("d")); err != nil {
		t.Fatal(err)
	}
	holds(t, tree{"d/f": "2"}, a, b)
}
