package sim

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
	"resonate/internal/test/level"
	"resonate/merkle"
)

// A feature script tests what the judge does not know: modes, ignore rules, bursts, and the results of commands. It
// states what it expects in checks of its own. docs/dev/simulator.md has the language.

// A featureRun is the state of one feature script.
type featureRun struct {
	spellings map[string]string       // how the script has written each content
	locks     map[string]control.Lock // the last one of each path
	open      map[*node]*os.File
	read      []string // the files that daemons have read since the step "note-reads"
	inode     os.FileInfo
	node      merkle.NodeID
	bytesSent uint64
	flocked   *replica.PathLock
}

// TestSomeFeatures runs the first script of some files.
func TestSomeFeatures(t *testing.T) { runFeatures(t, quickSample, 0, 1, 1) }

func TestFeatures(t *testing.T) {
	level.E2E(t)
	runFeatures(t, "*", 0, 1, math.MaxInt)
}

// TestCatchUpWithoutShortcuts shows that groups and the other shortcuts change no outcome.
func TestCatchUpWithoutShortcuts(t *testing.T) {
	level.E2E(t)
	defer func(was bool) { *simNoShortcuts = was }(*simNoShortcuts)
	*simNoShortcuts = true
	runFeatures(t, "catchup", 0, 1, math.MaxInt)
}

// runFeatures runs so many scripts of some files in testdata/features with a range of seeds. A line "== NAME" begins a
// script, and the lines before the first one are the start of each script of that file.
func runFeatures(t *testing.T, files string, from, to uint64, most int) {
	eachScript(t, "testdata/features/"+files+".txt", func(t *testing.T, file script) {
		parts := strings.Split("\n"+strings.Join(file.Lines, "\n"), "\n== ")
		for _, part := range parts[1:][:min(most, len(parts)-1)] {
			title, body, _ := strings.Cut(part, "\n")
			name, rows, _ := strings.Cut(title, ": ")
			t.Run(name, func(t *testing.T) {
				for row := range strings.SplitSeq(rows, " ") {
					text := parts[0] + "\n" + body
					for i, value := range strings.Split(row, ",") {
						text = strings.ReplaceAll(text, fmt.Sprint("$", i+1), value)
					}
					for seed := file.Seed + from; seed < file.Seed+to; seed++ {
						if report(t, simulate(t, seed, *simLogs, func(c *cluster) { c.playFeature(text) })); t.Failed() {
							t.Fatalf("with the seed %d %s", seed, row)
						}
					}
				}
			})
		}
	})
}

// playFeature plays the lines of a feature script, and waits for the steps that it has begun beside them.
func (c *cluster) playFeature(text string) {
	if c.feature == nil {
		c.feature = &featureRun{spellings: map[string]string{}, locks: map[string]control.Lock{}, open: map[*node]*os.File{}}
	}
	if c.log == nil && (strings.Contains(text, ": logged ") || strings.Contains(text, ": published ")) {
		c.log = new(strings.Builder)
	}
	for line := range strings.SplitSeq(strings.TrimSpace(text), "\n") {
		c.playFeatureLine(line)
	}
	if len(c.Faults) == 0 {
		c.clients.Wait()
	}
	for _, n := range c.nodes {
		if len(n.traps) > 0 && len(c.Faults) == 0 {
			c.fail("script", "%s has never reached %s", n.name, n.traps[0].point)
		}
	}
}

func (c *cluster) playFeatureLine(line string) {
	switch who, step, ofNode := strings.Cut(line, ":"); {
	case len(c.Faults) > 0:
	case line == "rest":
		c.awaitSync()
	case line == "silence":
		time.Sleep(5 * time.Second)
		if sent, _ := c.sentDuring(func() {}); sent > 0 {
			c.fail("restless", "%d messages in ten seconds, want none", sent)
		}
	case line == "idle-cables": // sessions with the store do not count
		sent := func() (bytes int) {
			for _, w := range c.cables {
				bytes += w.sent
			}
			return bytes
		}
		before := sent()
		if time.Sleep(time.Minute); sent() > before {
			c.fail("restless", "%d bytes in a minute, want none", sent()-before)
		}
	case ofNode:
		for name := range strings.SplitSeq(who, ",") {
			c.play(name + ":" + step)
		}
	default:
		c.play(line)
	}
}

// featureStep takes a step of a feature script. It returns false for one that any script can take, such as a
// disruption.
func (n *node) featureStep(s step) bool {
	if s.verb == "meanwhile" {
		n.c.clients.Go(func() { n.playAll(s) })
		return true
	}
	if s.verb == "now" {
		n.check(step{s.arg(0), s.args[1:]}, false)
		return true
	}
	if views[s.verb] != nil {
		n.check(s, true)
		return true
	}
	operands, want, hasWant := strings.Cut(s.String(), " -> ")
	s = parseStep(operands)
	s.args = expand(s.args)
	result, err := n.command(s)
	if err == errNoCommand {
		return false
	}
	got := fmt.Sprint(result)
	if err != nil {
		got = "error " + err.Error()
	}
	n.c.note("%s: %.100s -> %s", n.name, operands, got)
	if hasWant && !matches(want, got) || !hasWant && err != nil {
		n.c.fail("unexpected", "%s: %s: got %q, want %q", n.name, operands, got, want)
	}
	return true
}

var braces = regexp.MustCompile(`\{(?:(\d+)\.\.(\d+)|([^}]*))\}`)

// expand expands {a,b} and {0..9} as a shell does.
func expand(words []string) (all []string) {
	for _, word := range words {
		m := braces.FindStringSubmatch(word)
		if m == nil {
			all = append(all, word)
			continue
		}
		var values []string
		if m[1] == "" {
			values = strings.Split(m[3], ",")
		}
		for i := number(m[1]); m[1] != "" && i <= number(m[2]); i++ {
			values = append(values, strconv.Itoa(i))
		}
		for i, value := range values {
			values[i] = strings.Replace(word, m[0], value, 1)
		}
		all = append(all, expand(values)...)
	}
	return all
}

// matches reports whether a text fits a pattern, in which * stands for any text.
func matches(pattern, text string) bool {
	literal, rest, wild := strings.Cut(pattern, "*")
	text, ok := strings.CutPrefix(text, literal)
	if !ok || !wild {
		return ok && text == ""
	}
	for i := range len(text) + 1 {
		if matches(rest, text[i:]) {
			return true
		}
	}
	return false
}

// content returns the bytes that a word stands for: "|" is a line break, "~" a zero byte, `\s` a space, "SQL:" the
// header of a database, "SHM:" that of its shared memory, and "x^5" is "xxxxx".
func (f *featureRun) content(word string) string {
	text, times, repeated := strings.Cut(word, "^")
	text = strings.NewReplacer("|", "\n", "~", "\x00", `\s`, " ", "SQL:", "SQLite format 3\x00", "SHM:", "\x18\xe2\x2d\x00").Replace(text)
	if repeated {
		text = strings.Repeat(text, number(times))
	}
	f.spellings[text] = word
	return text
}

// spell is the inverse of content.
func (f *featureRun) spell(content string) string {
	if word, ok := f.spellings[content]; ok {
		return word
	}
	return fmt.Sprintf("%.60s", strings.ReplaceAll(content, "\n", "|"))
}

// abs returns the full path of one in the folder, or below "STATE/" in the daemon's state directory.
func (n *node) abs(path string) string {
	if name, ok := strings.CutPrefix(path, "STATE/"); ok {
		return filepath.Join(n.daemon.replica.State(), name)
	}
	return filepath.Join(n.dir, path)
}
