package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// flakyList is the file that lists the chance failures that are not fixed yet. Its tests run like all others.
const flakyList = ".ci/flaky-tests"

// maxFlaky is how many tests that file may list.
const maxFlaky = 10

// A flakyTest is a line of that file: PACKAGE TEST COMMIT MESSAGE.
type flakyTest struct{ dir, function string }

type flakyTests []flakyTest

func readFlakyList(path string) (flakyTests, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var list flakyTests
	for line := range strings.Lines(string(text)) {
		switch fields := strings.Fields(line); {
		case len(fields) == 0 || strings.HasPrefix(line, "#"):
		case len(fields) < 4 || !strings.HasPrefix(line, "./"):
			return nil, fmt.Errorf("%s: got %q, want ./PACKAGE TEST COMMIT MESSAGE", path, line)
		default:
			function, _, _ := strings.Cut(fields[1], "/")
			list = append(list, flakyTest{strings.TrimPrefix(fields[0], "./"), function})
		}
	}
	if len(list) > maxFlaky {
		return nil, fmt.Errorf("%s lists %d tests, and the limit is %d: fix one of them", path, len(list), maxFlaky)
	}
	return list, nil
}

// advice says what to do about a chance failure.
func (list flakyTests) advice(test *result) string {
	if slices.Contains(list, flakyTest{test.dir(), test.function()}) {
		return "It is listed in " + flakyList + "."
	}
	return "Fix its cause, or add it to " + flakyList + "."
}
