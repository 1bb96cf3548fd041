//go:build unix

// Command compare runs the same workloads under resonate and under other tools that sync two folders, and prints a
// table of the results.
//
// Each workload changes one folder and watches the other, as a user would, until the whole change is visible there.
// Both are then compared byte by byte, outside the measured time. So no tool is asked whether it has finished, and none
// is trusted. Each tool watches, connects and polls as installed. A tool that is not installed is skipped with a note.
// Everything runs on one machine. As root, it runs in its own network namespace, so that all bytes on the loopback
// interface are the tool's. The workloads line-* put the second folder behind a rate-limited line, and -delay puts it
// behind a line with a round-trip time. The workloads save-* time the saves of a document while something else goes on,
// with a disk for each side. The workloads of catching up are in catchup.go. A pass is timed until it exits, and where
// the folders begin equal, resonate is asked. The workloads day-* count the CPU time of everyday work (day.go).
//
//	go run ./bench/compare -work /dev/shm -runs 3
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// stage is the environment variable that passes the work directory to the child in the private network.
const stage = "RESONATE_COMPARE_STAGE"

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	var child *exec.ExitError
	switch {
	case errors.As(err, &child) && child.Exited(): // the child has printed the reason
		os.Exit(child.ExitCode())
	case errors.Is(err, flag.ErrHelp):
		os.Exit(0)
	case err != nil:
		fmt.Fprintln(os.Stderr, "compare:", err)
		os.Exit(1)
	}
}

// options holds the command-line flags.
type options struct {
	work, resonate   string
	before           string // another binary of resonate; "": none
	tools, workloads []string
	tree             string // "": the sources of Go
	runs             int
	scale            float64
	files, nodes     []int
	rates            []int // Mbit/s
	quick, brief     bool
	slow             bool
	delay            time.Duration // of a round trip
}

func parse(args []string, errors io.Writer) (options, error) {
	var o options
	flags := flag.NewFlagSet("compare", flag.ContinueOnError)
	flags.SetOutput(errors)
	flags.StringVar(&o.work, "work", os.TempDir(), "make all folders below `DIR`; a tmpfs shows the tool rather than the disk")
	flags.StringVar(&o.resonate, "resonate", "", "measure this `BINARY`; default: built from the sources")
	flags.StringVar(&o.before, "before", "", "measure this earlier `BINARY` too, and tell which CPU times have grown")
	flags.IntVar(&o.runs, "runs", 1, "run everything so many times, and print medians")
	flags.BoolVar(&o.quick, "quick", false, "a fraction of every size, to see that all of it works")
	flags.BoolVar(&o.brief, "brief", false, "end the workloads source, small and flat after the first sync")
	flags.StringVar(&o.tree, "tree", "", "use the files in `DIR` instead of the sources of Go")
	flags.Float64Var(&o.scale, "scale", 1, "so many times the files in the workloads return, equal, moves, pass-* and day-*")
	flags.BoolVar(&o.slow, "slow", false, "run the workloads return, equal, moves and pass-ssh over a line of 20 Mbit/s")
	flags.DurationVar(&o.delay, "delay", 0, "join the two sides by a line with this round-trip `TIME`, such as 5ms for Wi-Fi")
	tools := flags.String("tools", strings.Join(titles(toolbox), ","), "the `TOOLS`, with commas between")
	cases := flags.String("cases", strings.Join(titles(workloads), ","), "the `WORKLOADS`, with commas between; day-* names several")
	files := flags.String("files", "100000", "the `NUMBERS` of files of the workloads small and flat, with commas between")
	nodes := flags.String("nodes", "3,10", "the `NUMBERS` of nodes of the workload nodes, with commas between")
	rates := flags.String("rates", "100,1000", "the `RATES` of the workloads line-*, in Mbit/s, with commas between")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	if flags.NArg() > 0 {
		return o, fmt.Errorf("unknown operand %q: there are only flags", flags.Arg(0))
	}
	if o.scale <= 0 {
		return o, fmt.Errorf("-scale %v: want more than 0", o.scale)
	}
	if o.delay < 0 {
		return o, fmt.Errorf("-delay %v: want at least 0", o.delay)
	}
	o.tools, o.workloads = strings.Split(*tools, ","), strings.Split(*cases, ",")
	var err error
	if o.files, err = numbers("-files", *files, filesPerDirectory); err != nil {
		return o, err
	}
	if o.rates, err = numbers("-rates", *rates, 1); err != nil {
		return o, err
	}
	o.nodes, err = numbers("-nodes", *nodes, 2)
	return o, err
}

func numbers(name, text string, least int) ([]int, error) {
	var all []int
	for f := range strings.SplitSeq(text, ",") {
		n, err := strconv.Atoi(f)
		if err != nil || n < least {
			return nil, fmt.Errorf("%s %q: want numbers of at least %d", name, text, least)
		}
		all = append(all, n)
	}
	return all, nil
}

func run(ctx context.Context, args []string, out, notes io.Writer) error {
	o, err := parse(args, notes)
	if err != nil {
		return err
	}
	if dir := os.Getenv(stage); dir != "" {
		if err := raiseLoopback(); err != nil {
			return err
		}
		o.work = dir
		return measure(ctx, o, privateTraffic, out, notes)
	}
	if o.work, err = os.MkdirTemp(o.work, "resonate-compare-"); err != nil {
		return fmt.Errorf("make a folder to work in: %w", err)
	}
	defer os.RemoveAll(o.work)
	if o.resonate == "" { // build now: the build may need the network
		binary := filepath.Join(o.work, "resonate")
		if text, err := exec.CommandContext(ctx, "go", "build", "-o", binary, "resonate/cmd/resonate").CombinedOutput(); err != nil {
			return fmt.Errorf("build resonate: %w: %s (run this in a clone, or name a binary with -resonate)", err, text)
		}
	}
	again := inPrivateNetwork(ctx, args)
	if again == nil {
		fmt.Fprintln(notes, "bytes on the wire are not measured: that needs Linux and root")
		return measure(ctx, o, noTraffic, out, notes)
	}
	again.Env = append(os.Environ(), stage+"="+o.work)
	again.Stdout, again.Stderr = out, notes
	return again.Run()
}

// measure runs what o asks for and prints the table.
func measure(ctx context.Context, o options, traffic meter, out, notes io.Writer) error {
	tools, err := pick(toolbox, o.tools)
	if err != nil {
		return err
	}
	cases, err := pick(workloads, o.workloads)
	if err != nil {
		return err
	}
	if o.resonate == "" {
		o.resonate = filepath.Join(o.work, "resonate")
	}
	if o.before != "" {
		earlier := toolbox[0]
		earlier.name, earlier.program = before, o.before
		tools = append(tools, earlier)
	}
	s := &series{o: o, traffic: traffic, notes: notes, size: fullSize, report: newReport()}
	if o.quick {
		s.size = quickSize
	}
	begin := machineBusy()
	for range o.runs {
		for _, c := range cases {
			for _, t := range tools {
				if err := s.runAll(ctx, c, t); err != nil {
					return err
				}
			}
		}
		slices.Reverse(tools) // the machine's speed drifts
	}
	header := describeMachine(o.work, begin)
	if o.delay > 0 {
		header += fmt.Sprintf(" A round trip between the two sides takes %v.", o.delay)
	}
	fmt.Fprintf(out, "%s\n\n", header)
	return s.report.write(out)
}

// pick returns the elements of all whose names are wanted, in the order of all.
func pick[T interface{ title() string }](all []T, wanted []string) ([]T, error) {
	var out []T
	for _, t := range all {
		if slices.ContainsFunc(wanted, func(w string) bool { return matches(w, t.title()) }) {
			out = append(out, t)
		}
	}
	known := titles(all)
	for _, w := range wanted {
		if !slices.ContainsFunc(known, func(title string) bool { return matches(w, title) }) {
			return nil, fmt.Errorf("%q is unknown: there are %s", w, strings.Join(known, ", "))
		}
	}
	return out, nil
}

// matches reports whether a name matches a pattern of the shell. A malformed pattern matches nothing.
func matches(pattern, name string) bool {
	ok, _ := filepath.Match(pattern, name)
	return ok
}

func titles[T interface{ title() string }](all []T) []string {
	var out []string
	for _, t := range all {
		out = append(out, t.title())
	}
	return out
}
