package sim

import (
	"slices"
	"strings"
	"time"
)

// A shrinker looks for a shorter script that ends in the same kind of fault.
type shrinker struct {
	worker *worker
	until  time.Duration // of what the worker has spent
	script script        // the shortest so far
	fault  fault
}

// shrinkSeeds is how many seeds a shorter script is tried with. Without a line, all that follows takes another course.
const shrinkSeeds = 2

func (s *shrinker) shrink() {
	for before := ""; before != s.script.String(); {
		before = s.script.String()
		for size := len(s.script.Lines) / 2; size > 0; size /= 2 {
			s.dropLines(size)
		}
		s.dropWords()
	}
}

// dropLines tries to do without each stretch of so many lines, from the end.
func (s *shrinker) dropLines(size int) {
	for end := len(s.script.Lines); end >= size; end -= size {
		s.try(slices.Delete(slices.Clone(s.script.Lines), end-size, end))
	}
}

// dropWords tries to do without each option, and to take the step of each trap at once.
func (s *shrinker) dropWords() {
	for i := range s.script.Lines {
		replace := func(line string) { s.try(slices.Replace(slices.Clone(s.script.Lines), i, i+1, line)) }
		if head, tail, ok := strings.Cut(s.script.Lines[i], ":"); ok && strings.Contains(head, " ") {
			replace(strings.Fields(head)[0] + ":" + tail)
		}
		words := strings.Fields(s.script.Lines[i])
		for at, word := range words {
			if words[0] == "cluster" && at > 0 && word != "mixed" || words[0] == "node" && at > 1 || paddings[word] != "" {
				replace(strings.Replace(s.script.Lines[i], " "+word, "", 1))
			}
		}
	}
}

func (s *shrinker) try(lines []string) {
	for i := range uint64(shrinkSeeds) {
		if s.worker.spent >= s.until || s.worker.here != nil {
			return
		}
		shorter := script{s.script.Seed + i, lines}
		faults := s.worker.run(order{Script: shorter}).Faults
		if len(faults) > 0 && faults[0].Kind == "script" {
			return
		}
		if len(faults) > 0 && faults[0].Kind == s.fault.Kind {
			s.script, s.fault = shorter, faults[0]
			return
		}
	}
}
