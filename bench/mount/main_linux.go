// Command mount compares resonate's mount with a bare folder and go-fuse's loopback example, in the same run. Two
// daemons sync a folder, each with a mount. Operations between nodes are measured from one mount to the other.
// The speed of a machine varies, so the places take turns within each case.
//
//	go run ./bench/mount -work /dev/shm
//
// It needs root, to mount the loopback for an ordinary user. If the loopback ran as root, it would let the kernel read
// and write the files directly, bypassing FUSE.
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
	"strings"
	"syscall"
	"text/tabwriter"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	switch {
	case errors.Is(err, flag.ErrHelp):
		os.Exit(0)
	case err != nil:
		fmt.Fprintln(os.Stderr, "mount:", err)
		os.Exit(1)
	}
}

// options holds the command-line flags.
type options struct {
	work, resonate string
	before         string
	size           int // MiB
	files, runs    int
	cases          []string
	places         []string
}

func parse(args []string, errors io.Writer) (options, error) {
	var o options
	flags := flag.NewFlagSet("mount", flag.ContinueOnError)
	flags.SetOutput(errors)
	flags.StringVar(&o.work, "work", os.TempDir(), "make all folders below `DIR`; a tmpfs leaves the disk out")
	flags.StringVar(&o.resonate, "resonate", "", "measure this `BINARY`; default: built from the sources")
	flags.StringVar(&o.before, "before", "", "also measure the mount of this `BINARY`, such as the last release")
	flags.IntVar(&o.size, "size", 1024, "`MIB` of the large file")
	flags.IntVar(&o.files, "files", 10000, "the `NUMBER` of small files")
	flags.IntVar(&o.runs, "runs", 3, "do everything so many times, and print medians")
	var all []string
	for _, c := range cases {
		all = append(all, c.name)
	}
	chosen := flags.String("cases", strings.Join(all, ","), "the `CASES`, with commas between")
	places := flags.String("places", "bare,loopback,mount", "the `PLACES`, with commas between")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	o.cases, o.places = strings.Split(*chosen, ","), strings.Split(*places, ",")
	if o.before != "" {
		o.places = append(o.places, "before")
	}
	for _, c := range o.cases {
		if !slices.Contains(all, c) {
			return o, fmt.Errorf("case %q is unknown: there are %s", c, strings.Join(all, ","))
		}
	}
	if flags.NArg() > 0 || o.size < 1 || o.files < 1 || o.runs < 1 {
		return o, fmt.Errorf("want flags alone, and numbers above 0")
	}
	return o, nil
}

func run(ctx context.Context, args []string, out, notes io.Writer) (err error) {
	o, err := parse(args, notes)
	if err != nil {
		return err
	}
	if o.work, err = os.MkdirTemp(o.work, "resonate-mount-"); err != nil {
		return fmt.Errorf("make a folder to work in: %w", err)
	}
	defer os.RemoveAll(o.work)
	if err := os.Chmod(o.work, 0o755); err != nil { // for the user who serves the loopback
		return err
	}
	if err := build(ctx, &o); err != nil {
		return err
	}
	places, stop, err := makePlaces(ctx, o)
	defer func() { err = errors.Join(err, stop()) }()
	if err != nil {
		return err
	}
	rows, table, err := measureAll(ctx, o, places, notes)
	if err != nil {
		return err
	}
	return print(out, o.places, rows, table)
}

// measureAll returns the figures by row and place, and the rows in order.
func measureAll(ctx context.Context, o options, places []*place, notes io.Writer) (rows []string, table map[string]map[string][]float64, err error) {
	table = make(map[string]map[string][]float64)
	for n := range o.runs {
		slices.Reverse(places) // no place always comes first
		for _, c := range cases {
			if !slices.Contains(o.cases, c.name) {
				continue
			}
			figures, err := measureInTurns(ctx, o, c, n, places)
			if err != nil {
				return nil, nil, err
			}
			for _, p := range places {
				for _, f := range figures[p] {
					fmt.Fprintf(notes, "%s: %s: %.3g\n", p.name, f.what, f.value)
					if table[f.what] == nil {
						table[f.what] = make(map[string][]float64)
						rows = append(rows, f.what)
					}
					table[f.what][p.name] = append(table[f.what][p.name], f.value)
				}
			}
		}
	}
	return rows, table, nil
}

// build builds the measured programs from source.
func build(ctx context.Context, o *options) error {
	programs := map[string]string{filepath.Join(o.work, "loopback"): "github.com/hanwen/go-fuse/v2/example/loopback"}
	if o.resonate == "" {
		o.resonate = filepath.Join(o.work, "resonate")
		programs[o.resonate] = "resonate/cmd/resonate"
	}
	for to, from := range programs {
		if text, err := exec.CommandContext(ctx, "go", "build", "-o", to, from).CombinedOutput(); err != nil {
			return fmt.Errorf("build %s: %w: %s (run this in a clone)", from, err, text)
		}
	}
	return nil
}

// print prints medians.
func print(out io.Writer, places, rows []string, table map[string]map[string][]float64) error {
	w := tabwriter.NewWriter(out, 0, 0, 1, ' ', 0)
	fmt.Fprintf(w, "| \t| %s\t|\n|---\t|%s\n", strings.Join(places, "\t| "), strings.Repeat("---:\t|", len(places)))
	for _, row := range rows {
		fmt.Fprintf(w, "| %s\t|", row)
		for _, place := range places {
			cell := "-"
			if values := table[row][place]; len(values) > 0 {
				cell = fmt.Sprintf("%.3g", median(values))
			}
			fmt.Fprintf(w, " %s\t|", cell)
		}
		fmt.Fprintln(w)
	}
	return w.Flush()
}

func median(values []float64) float64 { return quantile(values, 0.5) }

// quantile returns the quantile of values at share.
func quantile(values []float64, share float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return sorted[int(share*float64(len(sorted)-1))]
}
