package sim

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"resonate/internal/test/sim/lockstep"
)

var simDefects = flag.String("sim-defects", "", "try the defects in testdata/defects whose names match this expression")

// A defect is a small change that breaks a promise of the product.
type defect struct {
	name          string
	pkg           string
	survives      bool // the simulator is known not to find it
	substitutions []lockstep.Substitution
}

// defectVariable names the defect that is in force in a worker. So one build serves for all.
const defectVariable = "RESONATE_SIM_DEFECT"

func readDefects(t *testing.T) (defects []*defect) {
	text, err := os.ReadFile("testdata/defects")
	if err != nil {
		t.Fatal(err)
	}
	var d *defect
	var old string
	for line := range strings.Lines(string(text)) {
		switch first, rest, _ := strings.Cut(strings.TrimSpace(line), " "); first {
		case "", "#":
		case "-":
			old = rest
		case "+":
			rest = strings.ReplaceAll(rest, "DEFECT", fmt.Sprintf("(simDefect == %q)", d.name))
			d.substitutions = append(d.substitutions, lockstep.Substitution{File: fileWith(t, d, old), Old: old, New: rest})
		default:
			pkg, _, _ := strings.Cut(rest, ":")
			d = &defect{name: first, pkg: pkg, survives: strings.HasSuffix(rest, "(survives)")}
			defects = append(defects, d)
		}
	}
	return defects
}

// fileWith finds the file of a defect's package that has a text, so that a defect outlasts a move of its code.
func fileWith(t *testing.T, d *defect, text string) (found string) {
	files, _ := filepath.Glob(filepath.Join(moduleRoot, d.pkg, "*.go")) // fails for a bad pattern alone
	times := 0
	for _, name := range files {
		source, err := os.ReadFile(name)
		if n := strings.Count(string(source), text); err == nil && n > 0 && !strings.HasSuffix(name, "_test.go") {
			found, times = filepath.Join(d.pkg, filepath.Base(name)), times+n
		}
	}
	if times != 1 {
		t.Errorf("%s: package %s has %q %d times, want once: fit testdata/defects to the code", d.name, d.pkg, text, times)
	}
	return found
}

// sourcesWith returns the product's files that change, with all defects in them.
func sourcesWith(t *testing.T, defects []*defect) map[string]string {
	var all []lockstep.Substitution
	for _, d := range defects {
		all = append(append(all, d.substitutions...), lockstep.Substitution{
			File: filepath.Join(d.pkg, "simdefect.go"),
			New:  fmt.Sprintf("package %s\nimport \"os\"\nvar simDefect = os.Getenv(%q)\n", filepath.Base(d.pkg), defectVariable),
		})
	}
	root, err := filepath.Abs(moduleRoot)
	if err != nil || t.Failed() {
		t.Fatal("the defects cannot be put in", err)
	}
	sources, err := lockstep.Apply(root, all)
	if err != nil {
		t.Fatal(err)
	}
	return sources
}

// TestDefects checks that each defect still fits the product's code. With -sim-defects it has the simulator look for
// each, for a minute of a processor or for -sim-time, and then in the written scripts. It prints what has found it.
func TestDefects(t *testing.T) {
	defects := readDefects(t)
	sources := sourcesWith(t, defects)
	if *simDefects == "" {
		return
	}
	chosen, err := regexp.Compile(*simDefects)
	if err != nil {
		t.Fatal(err)
	}
	binary, err := lockstep.Build(t.TempDir(), sources)
	if err != nil {
		t.Fatal(err)
	}
	if script := failingScript(t, binary, "none"); script != "" {
		t.Fatalf("%s fails without a defect", script)
	}
	for _, d := range defects {
		if chosen.MatchString(d.name) {
			lookFor(t, d, binary)
		}
	}
}

// lookFor counts a seed only if it passes without the defect.
func lookFor(t *testing.T, d *defect, binary string) {
	limit := cmp.Or(*simTime, time.Minute)
	sound := &worker{binary: binary}
	defer sound.stop()
	var found *fault
	flawed := &worker{binary: binary, env: []string{defectVariable + "=" + d.name}}
	s := &search{next: *simSeed, more: func(*search) bool { return found == nil && flawed.spent < limit }}
	s.run(flawed, func(drawn script, f fault) {
		if len(sound.run(order{Script: drawn}).Faults) == 0 {
			found = &f
			t.Logf("%s: seed %d: %s", d.name, drawn.Seed, firstLines(f.String(), 1))
		}
	})
	var verdict string
	if found != nil {
		verdict = found.Kind
	} else if verdict = failingScript(t, binary, d.name); verdict == "" && !d.survives {
		t.Fail()
	}
	fmt.Printf("| %s | %s | %d | %.1f |\n", d.name, cmp.Or(verdict, "not found"), s.runs, flawed.spent.Seconds())
}

var failedScript = regexp.MustCompile(`--- FAIL: \w+/(\S+)`)

// failingScript runs the written scripts with a defect in force, and returns the name of the first that fails, or "".
func failingScript(t *testing.T, binary, defect string) string {
	cmd := lockstep.Command(binary, "-test.run=^Test(Scripts|Features)", "-test.failfast", "-test.timeout=5m")
	cmd.Env = append(cmd.Env, defectVariable+"="+defect)
	out, err := cmd.CombinedOutput()
	if failed := failedScript.FindSubmatch(out); failed != nil {
		return "script " + string(failed[1])
	}
	if err != nil {
		t.Fatalf("the scripts with the defect %s: %v: %.2000s", defect, err, out)
	}
	return ""
}
