package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
)

var scriptCommands = map[string]func(ts *testscript.TestScript, neg bool, args []string){
	"capture":   capture,
	"exits":     exits,
	"interrupt": interruptDaemon,
	"retry":     retryCommand,
	"waitfor":   waitFor,
}

// exits runs args[1:] and checks that it ends with the code args[0].
func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE COMMAND...")
	}
	got := "0"
	if err := ts.Exec(args[1], args[2:]...); err != nil {
		code, ok := err.(interface{ ExitCode() int })
		if !ok {
			ts.Fatalf("run %q: %v", args[1:], err)
		}
		got = fmt.Sprint(code.ExitCode())
	}
	if got != args[0] {
		ts.Fatalf("%q: got exit code %s, want %s", args[1:], got, args[0])
	}
}

// waitFor waits until the file args[0] exists, or with "!" until it is gone.
func waitFor(ts *testscript.TestScript, neg bool, args []string) {
	if len(args) != 1 {
		ts.Fatalf("usage: [!] waitfor FILE")
	}
	pollInScript(ts, func() error {
		_, err := os.Stat(ts.MkAbs(args[0]))
		switch {
		case neg && err == nil:
			return fmt.Errorf("%s still exists", args[0])
		case neg && os.IsNotExist(err):
			return nil
		}
		return err
	})
}

// retryCommand repeats a command until it succeeds. With -stdout it waits for output that matches the pattern instead,
// whatever the exit code is.
func retryCommand(ts *testscript.TestScript, neg bool, args []string) {
	var want *regexp.Regexp
	if len(args) >= 2 && args[0] == "-stdout" {
		want, args = scriptPattern(ts, args[1]), args[2:]
	}
	if neg || len(args) == 0 {
		ts.Fatalf("usage: retry [-stdout PATTERN] COMMAND...")
	}
	pollInScript(ts, func() error {
		err := ts.Exec(args[0], args[1:]...)
		if want == nil {
			return err
		}
		if !want.MatchString(ts.ReadFile("stdout")) {
			return fmt.Errorf("no match for %#q in stdout", want)
		}
		return nil
	})
}

// pollInScript calls try until it succeeds, and fails the script if that takes a minute.
func pollInScript(ts *testscript.TestScript, try func() error) {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(time.Minute); ; <-tick.C {
		err := try()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			ts.Fatalf("after a minute: %v", err)
		}
	}
}

// capture sets a variable to the first group of a pattern's first match. The source is stdout, stderr, or a glob that
// matches one file.
func capture(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 3 {
		ts.Fatalf("usage: capture VARIABLE PATTERN stdout|stderr|FILE")
	}
	source := args[2]
	if source != "stdout" && source != "stderr" {
		files, err := filepath.Glob(ts.MkAbs(source))
		if len(files) != 1 {
			ts.Fatalf("%s: got %q, %v, want one file", source, files, err)
		}
		source = files[0]
	}
	match := scriptPattern(ts, args[1]).FindStringSubmatch(ts.ReadFile(source))
	if len(match) < 2 {
		ts.Fatalf("no match for a group of %#q in %s", args[1], source)
	}
	ts.Setenv(args[0], match[1])
}

// scriptPattern compiles a pattern as testscript does: ^ and $ match at each line.
func scriptPattern(ts *testscript.TestScript, pattern string) *regexp.Regexp {
	re, err := regexp.Compile("(?m)" + pattern)
	ts.Check(err)
	return re
}

// interruptDaemon sends SIGINT to the background command that was started with "-dir args[0]". Go cannot send that
// signal on Windows, so there it runs resonate stop.
func interruptDaemon(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: interrupt FOLDER")
	}
	for _, cmd := range ts.BackgroundCmds() {
		if i := slices.Index(cmd.Args, "-dir"); i < 0 || slices.Index(cmd.Args[i:], args[0]) != 1 {
			continue
		}
		if runtime.GOOS == "windows" {
			ts.Check(ts.Exec("resonate", "stop", "-dir", args[0]))
		} else {
			ts.Check(cmd.Process.Signal(os.Interrupt))
		}
		return
	}
	ts.Fatalf("no background command has -dir %s", args[0])
}
