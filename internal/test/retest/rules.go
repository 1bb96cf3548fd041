package main

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"resonate/internal/test/safety"
)

// simulator is the directory of the simulator, whose tests are never run again.
const simulator = "internal/test/sim"

// neverChance matches the output of failures that a slow machine does not explain.
var neverChance = []struct {
	cause  string
	output *regexp.Regexp
}{
	{"a safety check has failed", regexp.MustCompile(regexp.QuoteMeta(safety.Mark))},
	{"there was a panic", regexp.MustCompile(`\b(panic|fatal error): `)},
	{"there was a data race", regexp.MustCompile(`DATA RACE|race detected during`)},
}

// errno matches the errors of file operations as Go, the C library and SQLite print them, so that each t.Fatal(err)
// counts without a mark. Errors of the network are left out, and so is ENOENT, which is what a test sees while it waits
// for a file.
var errno = regexp.MustCompile(`(?i)` + strings.Join([]string{
	"input/output error", "no locks available", "stale (nfs )?file handle", "transport endpoint is not connected",
	"device or resource busy", "resource temporarily unavailable", "resource deadlock avoided", "read-only file system",
	"permission denied", "operation not (permitted|supported)", "interrupted system call", "bad file descriptor",
	"invalid argument", "file exists", "directory not empty", "(is|not) a directory", "invalid cross-device link",
	"no space left on device", "too many open files", "text file busy", "bus error",
	"disk i/o error", "database disk image is malformed",
}, "|"))

// daemonLog matches a line of a daemon's log, which tests print when they fail. An errno there has reached no program.
var daemonLog = regexp.MustCompile(`\blevel=(DEBUG|INFO|WARN|ERROR)\b`)

// candidates returns the tests of a failed run that may have failed by chance. Of a test with subtests, it returns
// those. It returns an error if any failure cannot be chance.
func candidates(all *run) ([]*result, error) {
	var tests []*result
	for _, r := range all.results {
		if !r.failed && !r.running {
			continue
		}
		if cause := causeIn(r.output); cause != "" {
			return nil, fmt.Errorf("%s is not run again: %s", r, cause)
		}
		switch {
		case r.running:
			return nil, fmt.Errorf("%s is not run again: it did not end", r)
		case all.failedBelow(r):
			continue
		case r.test == "":
			return nil, fmt.Errorf("%s is not run again: it has failed outside of its tests", r)
		case r.dir() == simulator || strings.HasPrefix(r.dir(), simulator+"/"):
			return nil, fmt.Errorf("%s is not run again: the simulator gives the same result each time", r)
		}
		switch realTime, err := runsInRealTime(r.dir(), r.function()); {
		case err != nil:
			return nil, err
		case !realTime:
			return nil, fmt.Errorf("%s is not run again: it does not run in real time", r)
		}
		tests = append(tests, r)
	}
	if len(tests) == 0 {
		return nil, errors.New("the command has failed, although no test has")
	}
	return tests, nil
}

// causeIn returns why the output of a failure rules out chance, or "".
func causeIn(output []byte) string {
	for _, rule := range neverChance {
		if rule.output.Match(output) {
			return rule.cause
		}
	}
	for line := range bytes.Lines(output) {
		if found := errno.Find(line); found != nil && !daemonLog.Match(line) {
			return fmt.Sprintf("it has met the error %q", found)
		}
	}
	return ""
}
