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
	files, _ := filepath.Glob("testdata/*.txt") // fails for a bad pattern alone
	seeds := uint64(scriptSeeds)
	if *simScript != "" {
		files, seeds = []string{*simScript}, 1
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
			for end := s.Seed + seeds; s.Seed < end; s.Seed++ {
				if report(t, order{s, *simLogs}.run(t)); t.Failed() {
					t.Fatalf("with the seed %d", s.Seed)
				}
			}
		})
	}
}
