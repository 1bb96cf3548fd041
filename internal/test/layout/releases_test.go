package layout

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"resonate/syncproto"
)

// TestReleasesAgree compares the program's release with the changelog, the table of commits, the stored archives and
// the commit that the upgrade tests build.
func TestReleasesAgree(t *testing.T) {
	t.Chdir(root)
	find := func(file, pattern string) (found []string) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range regexp.MustCompile("(?m)"+pattern).FindAllStringSubmatch(string(text), -1) {
			found = append(found, strings.TrimSpace(match[1]))
		}
		return found
	}
	var want []string // the newest first
	for release := syncproto.Release; release > 0; release-- {
		want = append(want, syncproto.ReleaseName(release))
	}
	if got := find("CHANGELOG.md", `^## (.*)`); !slices.Equal(got, want) {
		t.Errorf("the changelog has the sections %q, want %q", got, want)
	}
	for _, steps := range find("CHANGELOG.md", `^## .*\n\n((?:.+\n)+)`) {
		if strings.Count(steps, "\n") >= 5 || strings.HasPrefix(steps, "#") {
			t.Errorf("a section of the changelog must begin with at most five lines on what a user must do, got:\n%s", steps)
		}
	}
	if got := find("docs/upgrade.md", `^\| (\S+) \| [0-9a-f]{12} \|`); !slices.Equal(got, want[1:]) {
		t.Fatalf("docs/upgrade.md has the commits of %q, want those of %q", got, want[1:])
	}
	if got, newest := find(".ci/release", `^(.+)`), find("docs/upgrade.md", `\| ([0-9a-f]{12}) \|`)[:1]; !slices.Equal(got, newest) {
		t.Errorf(".ci/release has %q, want %q", got, newest)
	}
	for _, release := range want[1:] {
		if _, err := os.Stat("cmd/resonate/testdata/releases/" + release + ".tar.gz"); err != nil {
			t.Error(err)
		}
	}
}
