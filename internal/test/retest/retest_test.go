package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"resonate/internal/test/safety"
)

// passesVariable makes this program stand in for "go test": TestWaits passes so many times. After that it fails,
// unless -count is reached or -run names another test.
const passesVariable = "RESONATE_TEST_PASSES"

func TestMain(m *testing.M) {
	passes, err := strconv.Atoi(os.Getenv(passesVariable))
	if err != nil {
		os.Exit(m.Run())
	}
	if !slices.Contains(os.Args, "-run=^TestWaits$") {
		return
	}
	fmt.Print(strings.Repeat(events("p", "TestWaits", "", "pass"), passes))
	if passes < repeats {
		fmt.Print(events("p", "TestWaits", "the second message\n", "fail"))
		os.Exit(1)
	}
}

// events returns what "go test -json" prints for a test or a package. Without an outcome, it does not end.
func events(dir, test, output, outcome string) string {
	var text strings.Builder
	for _, event := range [][2]string{{"run", ""}, {"output", output}, {outcome, ""}} {
		_ = json.NewEncoder(&text).Encode(map[string]string{"Action": event[0], "Output": event[1], "Package": module + dir, "Test": test})
	}
	return text.String()
}

// failure returns the events of a package in which some tests fail.
func failure(dir, output string, tests ...string) (text string) {
	for _, test := range tests {
		text += events(dir, test, output, "fail")
	}
	return text + events(dir, "", "FAIL\n", "fail")
}

const someTests = `package p

import (
	"resonate/helpers"
	"resonate/product"
)

var rows = []func(){func() { time.Sleep(1) }}

func (n node) await() { <-time.After(1) }

func TestWaits(t *testing.T)     { node{}.await() }
func TestTable(t *testing.T)     { rows[0]() }
func TestHelped(t *testing.T)    { helpers.Settle(t) }
func TestSimulated(t *testing.T) { synctest.Test(t, node{}.await) }
func TestPure(t *testing.T)      { product.Run(time.Now()) }
`

// inRepository changes to a directory with some sources.
func inRepository(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"p/p_test.go":        someTests,
		"sim/p_test.go":      someTests,
		"helpers/helpers.go": `package helpers; import "testing"; func Settle(testing.TB) { context.WithTimeout() }`,
		"product/product.go": `package product; func Run(time.Time) { time.Sleep(1) }`,
		flakyList:            "# a comment\n./p TestTable/row 1234567 not after 1m\n",
	} {
		write(t, name, text)
	}
}

func write(t *testing.T, name, text string) {
	t.Helper()
	if err := cmp.Or(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o644)); err != nil {
		t.Fatal(err)
	}
}

func TestWhichFailuresAreRunAgain(t *testing.T) {
	inRepository(t)
	const late = "p_test.go:1: not after 1m: open f: no such file or directory\n"
	for _, row := range []struct{ name, events, want string }{
		{"a time-out", failure("p", late, "TestWaits"), "[./p TestWaits]"},
		{"a clock in a table, or in a package of helpers", failure("p", late, "TestTable", "TestHelped"), "[./p TestTable ./p TestHelped]"},
		{"a subtest", failure("p", late, "TestWaits", "TestWaits/a"), "[./p TestWaits/a]"},
		{"an errno in a daemon's log", failure("p", `level=WARN err="permission denied"`, "TestWaits"), "[./p TestWaits]"},
		{"beside a test that passes", events("p", "TestPure", "panic: expected\n", "pass") + failure("p", late, "TestWaits"), "[./p TestWaits]"},

		{"no clock", failure("p", late, "TestWaits", "TestPure"), "TestPure is not run again: it does not run in real time"},
		{"synctest", failure("p", late, "TestSimulated"), "it does not run in real time"},
		{"the simulator", failure(simulator, late, "TestWaits"), "the simulator"},
		{"a safety check", failure("p", safety.Mark+"lost", "TestWaits"), "a safety check"},
		{"a safety check above a subtest", events("p", "TestWaits/a", late, "fail") + failure("p", safety.Mark, "TestWaits"), "a safety check"},
		{"a panic", failure("p", "panic: runtime error\n", "TestWaits"), "a panic"},
		{"a daemon's crash", failure("p", "fatal error: concurrent map writes\n", "TestWaits"), "a panic"},
		{"a data race", failure("p", "WARNING: DATA RACE\n", "TestWaits"), "a data race"},
		{"an errno", failure("p", "p_test.go:1: write f: input/output error\n", "TestWaits"), `"input/output error"`},
		{"an errno in a shell", failure("p", "flock: 9: No locks available\n", "TestWaits"), `"No locks available"`},
		{"a test that does not end", events("p", "TestTable", "", "") + failure("p", late, "TestWaits"), "it did not end"},
		{"a leak, or no build", failure("q", "") + failure("p", late, "TestWaits"), "./q is not run again: it has failed outside"},
		{"no events", "unshare: not permitted\n", "no test has"},
	} {
		tests, err := candidates(parse([]byte(row.events)))
		got := fmt.Sprint(tests)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, row.want) {
			t.Errorf("%s: got %s, want %s", row.name, got, row.want)
		}
	}
}

func TestFailuresAreMeasured(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	inRepository(t)
	for _, step := range []struct {
		name, test       string
		passes, recorded int
		want             string
	}{
		{"one more failure", "TestWaits", 9, 0, "has failed again, after 9 passes"},
		{"a test that does not run again", "TestWaits/seed_7", 10, 0, "it ran 0 times"},
		{"a chance failure", "TestWaits", 10, 1, "<nil>"},
		{"a second one", "TestWaits", 10, 2, "<nil>"},
		{"a third one", "TestWaits", 10, 2, "3 tests have failed"},
	} {
		t.Setenv(passesVariable, strconv.Itoa(step.passes))
		write(t, "events", failure("p", "the first message\n", step.test))
		if err := retest("events", "record", []string{self}, io.Discard); !strings.Contains(fmt.Sprint(err), step.want) {
			t.Errorf("%s: got %v, want %s", step.name, err, step.want)
		}
		record, _ := os.ReadFile("record") // it is missing at first
		if got := strings.Count(string(record), "the first message"); got != step.recorded {
			t.Errorf("%s: got %d failures in the record, want %d:\n%s", step.name, got, step.recorded, record)
		}
	}
}

func TestRepeatsRunOneTestOfOnePackage(t *testing.T) {
	command := strings.Fields(".ci/with-wine go test -run A|B ./a ./b/... -old-release /old")
	got := strings.Join(only(command, &result{pkg: module + "b/c", test: "TestB/f.txt"}), " ")
	want := `.ci/with-wine go test -run A|B ./b/c -old-release /old -run=^TestB$/^f\.txt$ -count=10 -failfast -timeout=30m -json`
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestFlakyListIsBounded(t *testing.T) {
	t.Chdir(t.TempDir())
	const line = "./p TestWaits 1234567 not after 1m\n"
	for text, valid := range map[string]bool{strings.Repeat(line, 10): true, strings.Repeat(line, 11): false, "./p TestWaits\n": false} {
		write(t, "list", text)
		if _, err := readFlakyList("list"); (err == nil) != valid {
			t.Errorf("%q: got %v, want it valid: %v", text, err, valid)
		}
	}
}

// TestFlakyList checks the repository's list.
func TestFlakyList(t *testing.T) {
	t.Chdir("../../..")
	list, err := readFlakyList(flakyList)
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range list {
		if realTime, err := runsInRealTime(test.dir, test.function); !realTime {
			t.Errorf("%s names %s, and ./%s has no such test in real time (%v)", flakyList, test.function, test.dir, err)
		}
	}
}

// If the simulator moved, its failures would be taken for chance.
func TestSimulatorIsWhereTheRuleExpectsIt(t *testing.T) {
	t.Chdir("../../..")
	if _, err := os.Stat(simulator + "/lockstep"); err != nil {
		t.Error(err)
	}
}
