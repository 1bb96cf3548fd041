package ignore

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"resonate/internal/test/level"
)

// agree fails unless the indexes find the same rule as trying each does. It reports whether there is one.
func agree(t *testing.T, f *File, path string) (found bool) {
	t.Helper()
	_, name := split(path)
	for _, isDir := range []bool{false, true} {
		q := query{rel: path, name: name, isDir: isDir}
		got, want := f.lookUp(q), f.tryAll(q)
		if got != want {
			t.Fatalf("path %q, directory %v: got rule %d, want %d", path, isDir, got, want)
		}
		found = found || got >= 0
	}
	return found
}

func TestIndexAgreesWithTryingEachRule(t *testing.T) {
	t.Parallel()
	rnd := rand.New(rand.NewPCG(uint64(level.Seed(t)), 0))
	found, asked := 0, 0
	for range 4000 {
		paths := make([]string, 8)
		var rules strings.Builder
		for i := range paths {
			names := make([]string, 1+rnd.IntN(4))
			for n := range names {
				names[n] = randomName(rnd) + pick(rnd, "", "", ".JPG", ".jpg", "-long-name", "ü")
			}
			paths[i] = strings.Join(names, "/")
			rules.WriteString(pick(rnd, bent(rnd, paths[i], ""), bent(rnd, paths[i], ""), randomRules(rnd), "*.[Jj][Pp][Gg]\n", "*\xfc\n"))
		}
		read, _ := ParseText("f", []byte(rules.String()))
		for _, f := range []*File{Parse("f", []byte(rules.String())), read} {
			for _, path := range paths {
				if asked++; agree(t, f, path) {
					found++
				}
			}
		}
	}
	if found < asked/10 || found > asked*9/10 {
		t.Errorf("%d of %d paths match a rule: the test shows little", found, asked)
	}
}

func FuzzIndex(f *testing.F) {
	f.Add([]byte(typical), "docs/a/b.pdf")
	f.Add([]byte("a**/b\n*.[Jj]pg\n\xe4*\n[\x0f/]\n!**/long-name?x\n"), "ä/long-name.x")
	f.Fuzz(func(t *testing.T, rules []byte, path string) {
		if len(rules) <= 1<<12 && len(path) <= 1<<10 {
			file, _ := ParseText("f", rules)
			agree(t, file, path)
		}
	})
}

// forms are kinds of patterns, each with a path that it matches.
var forms = [][2]string{
	{"name%d", "a/name%d"}, {"/src/dir%d/cache", "src/dir%d/cache"}, {"*.ext%d", "a/b.ext%d"}, {"tmp%d-*", "a/tmp%d-x"},
	{"src/dir%d/**/*.o", "src/dir%d/a/b.o"}, {"*part%d?x*", "a/apart%d.xy"}, {"**/build%d/*", "a/build%d/b"},
	{"*.[Ll][Oo][Gg]%d", "a/b.LoG%d"}, {"src/*/gen%d_[0-9]*", "src/a/gen%d_1"},
}

func manyRules(form string, n int) *File {
	var text []byte
	for i := range n {
		text = fmt.Appendf(text, form+"\n", i)
	}
	return Parse("f", text)
}

func TestFewRulesAreTried(t *testing.T) {
	t.Parallel()
	for _, form := range forms {
		f, path := manyRules(form[0], 10000), fmt.Sprintf(form[1], 4711)
		_, name := split(path)
		if r := f.find(query{rel: path, name: name}); r == nil || r.Line != 4712 {
			t.Errorf("%s: got rule %+v, want line 4712", path, r)
		}
		tried := 0
		count := func(rules []int32) { tried += len(rules) }
		f.names.candidates(name, count)
		if f.paths.candidates(path, count); tried > 20 {
			t.Errorf("%s: %d rules are candidates, want at most 20", path, tried)
		}
	}
}

func BenchmarkManyRules(b *testing.B) {
	for _, form := range forms {
		f := manyRules(form[0], 10000)
		b.Run(strings.ReplaceAll(form[0], "/", "|"), func(b *testing.B) {
			for b.Loop() {
				f.find(query{rel: "src/dir4711/deeper/file0004711.txt", name: "file0004711.txt"})
			}
		})
	}
}
