//go:build unix

package remotesetup

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// loginHere puts an ssh on the PATH that runs its command in a new home directory, with filter on its input.
func loginHere(t *testing.T, filter string) (home string) {
	home, bin := t.TempDir(), t.TempDir()
	script := "#!/bin/sh\nfor last; do :; done; echo Welcome; cd\n" +
		`case $last in *sum=*) ` + filter + ` | sh -c "$last" ;; *) exec sh -c "$last"; esac`
	write(t, filepath.Join(bin, "ssh"), script)
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	t.Setenv("HOME", home)
	return home
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
}

const addr = "ssh://host/~/it's here"

func TestProbe(t *testing.T) {
	home := loginHere(t, "cat")
	want := func(folder Folder) {
		t.Helper()
		if got, err := Probe(t.Context(), addr); err != nil || got.Folder != folder {
			t.Errorf("got %+v, %v, want %s", got, err, folder)
		}
	}
	want(Missing)
	if err := MakeFolder(t.Context(), addr, 0o770); err != nil {
		t.Fatal(err)
	}
	if got, _ := Probe(t.Context(), addr); got.Mode != 0o770 {
		t.Errorf("got the mode %o, want that of the sender", got.Mode)
	}
	want(Empty)
	write(t, filepath.Join(home, "it's here", ".resonate"), "")
	want(Empty)
	write(t, filepath.Join(home, "it's here", ".hidden"), "")
	want(Full)
}

func TestCopy(t *testing.T) {
	const good = "#!/bin/sh\nexit 0\n"
	for name, row := range map[string]struct{ program, filter, want string }{
		"good":         {good, "cat", ""},
		"cut off":      {good, "sed 1q", "damaged"},
		"does not run": {"#!/bin/sh\necho no libc; exit 1\n", "cat", "does not run there: no libc"},
	} {
		t.Run(name, func(t *testing.T) {
			bin, program := filepath.Join(loginHere(t, row.filter), ".local/bin"), filepath.Join(t.TempDir(), "program")
			write(t, program, row.program)
			err := Copy(t.Context(), addr, program)
			left, _ := os.ReadDir(bin)
			if row.want != "" {
				if err == nil || !strings.Contains(err.Error(), row.want) || len(left) > 0 {
					t.Errorf("got %v and the files %v, want %q and none", err, left, row.want)
				}
				return
			}
			if err != nil || len(left) != 1 || left[0].Name() != "resonate" {
				t.Fatalf("got %v and the files %v, want the program alone", err, left)
			}
			if facts, err := Probe(t.Context(), addr); err != nil || !facts.HasProgram {
				t.Errorf("got %+v, %v, want the program found", facts, err)
			}
			if err := Copy(t.Context(), addr, program); err == nil {
				t.Error("a second copy has replaced the first")
			}
		})
	}
}

func FuzzParseProbe(f *testing.F) {
	f.Add("Welcome\n" + probeWord + "Linux x86_64 no full\n")
	f.Fuzz(func(t *testing.T, out string) {
		if facts, err := parseProbe(out); err == nil && facts.Folder == "" {
			t.Errorf("%q: got %+v", out, facts)
		}
	})
}

func TestCopyRemedyNamesCgo(t *testing.T) {
	noLoader, fullDisk := errors.New(doesNotRun+": resonate: not found"), errors.New("cat: No space left on device")
	for _, row := range []struct {
		err       error
		cgo, want bool
	}{{noLoader, true, true}, {noLoader, false, false}, {fullDisk, true, false}} {
		if got := copyRemedy(row.err, row.cgo); strings.Contains(got, "CGO_ENABLED=0") != row.want {
			t.Errorf("%v, with cgo %v: got %q", row.err, row.cgo, got)
		}
	}
}

func TestProgramForAnotherProcessor(t *testing.T) {
	self, _ := os.Executable()
	beside := filepath.Join(filepath.Dir(self), "resonate-plan9-arm")
	if _, err := Program("plan9/arm"); err == nil || !strings.Contains(err.Error(), "GOOS=plan9 GOARCH=arm go build -o ") {
		t.Errorf("got %v, want the command that builds it", err)
	}
	write(t, beside, "")
	defer os.Remove(beside)
	for platform, want := range map[string]string{"plan9/arm": beside, Platform: self, "plan9/arm/../" + filepath.Base(self): ""} {
		if got, _ := Program(platform); got != want {
			t.Errorf("%s: got %q, want %q", platform, got, want)
		}
	}
}
