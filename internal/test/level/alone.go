package level

import (
	"flag"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// aloneVariable is set in a process that RanAlone has started.
const aloneVariable = "RESONATE_TEST_ALONE"

// RanAlone is for a top-level test or fuzz target that measures the heap, to which other tests would add. It runs the
// test in a process of its own and returns true; the caller should then return. In that process it returns false, as
// it does during fuzzing.
func RanAlone(t testing.TB) bool {
	t.Helper()
	if os.Getenv(aloneVariable) != "" || flag.Lookup("test.fuzz").Value.String() != "" {
		return false
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(self)
	cmd.Env = append(os.Environ(), aloneVariable+"=1")
	runIn(t, cmd, "in its own process")
	if f, ok := t.(*testing.F); ok && !f.Failed() {
		f.Skip("it has passed in its own process") // a fuzz target may not simply return
	}
	return true
}

// runIn runs a test by a command that ends with the test program, and gives t its result.
func runIn(t testing.TB, cmd *exec.Cmd, how string) {
	t.Helper()
	flag.Visit(func(f *flag.Flag) {
		if !strings.HasPrefix(f.Name, "test.") || f.Name == "test.short" || f.Name == "test.timeout" {
			cmd.Args = append(cmd.Args, "-"+f.Name+"="+f.Value.String())
		}
	})
	cmd.Args = append(cmd.Args, "-test.v", "-test.run=^"+t.Name()+"$")
	out, err := cmd.CombinedOutput()
	text := "\t" + strings.ReplaceAll(string(out), "\n", "\n\t")
	switch {
	case err != nil:
		t.Errorf("%s: %v\n%s", how, err, text)
	case !strings.Contains(string(out), "--- PASS: "+t.Name()+" "):
		t.Skipf("%s:\n%s", how, text)
	case testing.Verbose():
		t.Logf("%s:\n%s", how, text)
	}
}
