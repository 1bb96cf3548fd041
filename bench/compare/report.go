//go:build unix

package main

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
)

// A report collects figures, several for each row and tool, and prints their medians.
type report struct {
	tools, rows []string // in order of first appearance
	figures     map[[2]string][]float64
	failures    []string
}

func newReport() *report { return &report{figures: make(map[[2]string][]float64)} }

// add notes one figure; the row names its unit.
func (r *report) add(row, tool string, figure float64) {
	r.column(tool)
	if !slices.Contains(r.rows, row) {
		r.rows = append(r.rows, row)
	}
	r.figures[[2]string{row, tool}] = append(r.figures[[2]string{row, tool}], figure)
}

// column makes sure that the tool has a column, even an empty one.
func (r *report) column(tool string) {
	if !slices.Contains(r.tools, tool) {
		r.tools = append(r.tools, tool)
	}
}

// fail records that a tool failed a workload.
func (r *report) fail(tool, workload string, err error) {
	r.column(tool)
	r.failures = append(r.failures, fmt.Sprintf("%s, %s: %v", tool, workload, err))
}

// write prints a table in Markdown, and below it what failed.
func (r *report) write(w io.Writer) error {
	var b strings.Builder
	fmt.Fprintf(&b, "| | %s |\n|---|%s\n", strings.Join(r.tools, " | "), strings.Repeat("---:|", len(r.tools)))
	for _, row := range r.rows {
		cells := []string{row}
		for _, tool := range r.tools {
			cell := "-"
			if figures := r.figures[[2]string{row, tool}]; len(figures) > 0 {
				cell = format(median(figures))
			}
			cells = append(cells, cell)
		}
		fmt.Fprintf(&b, "| %s |\n", strings.Join(cells, " | "))
	}
	for i, f := range r.failures {
		if i == 0 {
			b.WriteByte('\n')
		}
		fmt.Fprintf(&b, "- Failed: %s\n", strings.Join(strings.Fields(f), " "))
	}
	b.WriteString(r.grown())
	_, err := io.WriteString(w, b.String())
	return err
}

// tolerated is the factor by which a CPU time may grow before that is reported.
const tolerated = 1.15

// grown describes the CPU times of a first sync that are much longer than those of the earlier resonate. It compares
// the best runs: a busy host only ever adds to the time.
func (r *report) grown() (text string) {
	for _, row := range r.rows {
		now, then := r.figures[[2]string{row, "resonate"}], r.figures[[2]string{row, before}]
		if !strings.HasSuffix(row, firstSync+", CPU s") || len(now) == 0 || len(then) == 0 {
			continue
		}
		if ratio := slices.Min(now) / slices.Min(then); ratio > tolerated {
			text += fmt.Sprintf("\nSLOWER: %s: %.2f times that of before, in the best run of each\n", row, ratio)
		}
	}
	return text
}

// format formats a figure with three significant digits, or its whole integer part if that is longer.
func format(f float64) string {
	if f == 0 {
		return "0"
	}
	return fmt.Sprintf("%.*f", min(3, max(0, 2-int(math.Floor(math.Log10(math.Abs(f)))))), f)
}

// median returns the median of figures, which must not be empty.
func median(figures []float64) float64 {
	s := slices.Sorted(slices.Values(figures))
	return (s[(len(s)-1)/2] + s[len(s)/2]) / 2
}

// percentile returns the smallest figure that at least p percent do not exceed. figures must not be empty.
func percentile(figures []float64, p int) float64 {
	s := slices.Sorted(slices.Values(figures))
	return s[max(0, (len(s)*p+99)/100-1)]
}
