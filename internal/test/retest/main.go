// Command retest decides whether a failed run of "go test" has failed by chance. The scripts in .ci call it, at the
// root of the repository:
//
//	retest EVENTS RECORD COMMAND...
//
// COMMAND is the command that has failed, and EVENTS is its output with -json. The command ends in a "go test", and
// those of its arguments that begin with "./" are the packages.
//
// A test that runs in real time depends on the machine's speed. If one fails, it runs ten more times, alone. If it
// passes each time, the failure is a chance failure, and is added to the file RECORD with its output. All steps of a
// run share that file, and the third such test stops the run. rules.go has the failures that are never run again.
//
// The exit code is 0 if all failures were chance failures, and 1 otherwise.
package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"regexp"
	"strings"
)

const (
	repeats     = 10 // how often a test that has failed must pass
	maxFailures = 2  // how many tests may fail by chance in one run
)

// heading begins each failure in the record.
const heading = "CHANCE FAILURE: "

func main() {
	if len(os.Args) < 4 {
		fmt.Fprintln(os.Stderr, "usage: retest EVENTS RECORD COMMAND...")
		os.Exit(2)
	}
	if err := retest(os.Args[1], os.Args[2], os.Args[3:], os.Stdout); err != nil {
		fmt.Println("STOP:", err)
		os.Exit(1)
	}
}

// retest returns nil if all failures in the file events were chance failures.
func retest(events, record string, command []string, out io.Writer) error {
	text, err := os.ReadFile(events)
	if err != nil {
		return err
	}
	failed, err := candidates(parse(text))
	if err != nil {
		return err
	}
	earlier, err := os.ReadFile(record)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if n := bytes.Count(earlier, []byte(heading)) + len(failed); n > maxFailures {
		return fmt.Errorf("%d tests have failed in real time in this run, which is too many to be chance", n)
	}
	list, err := readFlakyList(flakyList)
	if err != nil {
		return err
	}
	for _, test := range failed {
		fmt.Fprintf(out, "%s has failed in real time. It runs %d more times, alone.\n", test, repeats)
		if err := repeat(command, test, out); err != nil {
			return err
		}
		fmt.Fprintf(out, "%s has passed %d times.\n", test, repeats)
		earlier = fmt.Appendf(earlier, "%s%s\n%s\n%s\n", heading, test, list.advice(test), test.output)
		if err := os.WriteFile(record, earlier, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// repeat returns nil if the test passes in each of its repeats.
func repeat(command []string, test *result, out io.Writer) error {
	args := only(command, test)
	text, err := exec.Command(args[0], args[1:]...).CombinedOutput()
	again := parse(text)
	passes := again.of(test.pkg, test.test).passes
	if err == nil && passes == repeats {
		return nil
	}
	for _, r := range again.results {
		if r.failed || r.running || r.pkg == "" {
			fmt.Fprintf(out, "%s", r.output)
		}
	}
	if err == nil {
		return fmt.Errorf("%s cannot be measured: alone, it ran %d times and not %d", test, passes, repeats)
	}
	return fmt.Errorf("%s has failed again, after %d passes: %w", test, passes, err)
}

// only returns the command that repeats one test. Of two equal flags, go test takes the later one.
func only(command []string, test *result) []string {
	var args []string
	named := false
	for _, arg := range command {
		switch {
		case !strings.HasPrefix(arg, "./"):
			args = append(args, arg)
		case !named:
			args, named = append(args, "./"+test.dir()), true
		}
	}
	parts := strings.Split(test.test, "/")
	for i, part := range parts {
		parts[i] = "^" + regexp.QuoteMeta(part) + "$"
	}
	return append(args, "-run="+strings.Join(parts, "/"), fmt.Sprint("-count=", repeats), "-failfast", "-timeout=30m", "-json")
}
