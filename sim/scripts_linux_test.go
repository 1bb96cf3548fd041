package sim

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// scriptSeeds is how many seeds a script of testdata is run with. A change of the product changes the course of each.
const scriptSeeds = 10

// TestScripts runs the scripts in testdata.
func TestScripts(t *testing.T) {
	pattern, seeds := "testdata/*.txt", uint64(scriptSeeds)
	if *simScript != "" {
		pattern, seeds = *simScript, 1
	}
	eachScript(t, pattern, func(t *testing.T, s script) {
		for end := s.Seed + seeds; s.Seed < end; s.Seed++ {
			if report(t, order{s, *simLogs}.run(t)); t.Failed() {
				t.Fatalf("with the seed %d", s.Seed)
			}
		}
	})
}

// eachScript runs a subtest for each file that matches a pattern.
func eachScript(t *testing.T, pattern string, test func(*testing.T, script)) {
	files, err := filepath.Glob(pattern)
	if len(files) == 0 {
		t.Fatalf("no file matches %s (%v)", pattern, err)
	}
	for _, name := range files {
		t.Run(strings.TrimSuffix(filepath.Base(name), ".txt"), func(t *testing.T) {
			text, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			s, err := parseScript(string(text))
			if err != nil {
				t.Fatal(err)
			}
			test(t, s)
		})
	}
}
