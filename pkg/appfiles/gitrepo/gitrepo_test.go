package gitrepo

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func id(digit string) string { return strings.Repeat(digit, 40) }

func TestLocate(t *testing.T) {
	object := "objects/aa/" + id("a")[2:]
	for path, want := range map[string]File{
		"src/index":                            {},
		"r/.git":                               {},
		"r/.github/index":                      {},
		".git/index":                           {".git", "", "index", Index},
		"r/.git/config":                        {"r/.git", "", "config", Other},
		"r/.git/" + object:                     {"r/.git", "", object, Object},
		"r/.git/objects/info/alternates":       {"r/.git", "", "objects/info/alternates", Other},
		"r/.git/refs/heads/x.git/index":        {"r/.git", "", "refs/heads/x.git/index", Ref},
		"r/.git/refs/heads/main.lock":          {"r/.git", "", "refs/heads/main.lock", State},
		"r/.git/refs/remotes/origin/main":      {"r/.git", "", "refs/remotes/origin/main", RemoteRef},
		"srv/r.git/packed-refs":                {"srv/r.git", "", "packed-refs", PackedRefs},
		"r.git/.git/HEAD":                      {"r.git/.git", "", "HEAD", Head},
		"r.git/logs/app.log":                   {"r.git", "", "logs/app.log", Other},
		".git/worktrees/w/logs/HEAD":           {".git", "worktrees/w", "logs/HEAD", Log},
		".git/modules/lib/s/index":             {".git/modules/lib/s", "", "index", Index},
		".git/modules/refs/refs/tags/v1":       {".git/modules/refs", "", "refs/tags/v1", Ref},
		".git/modules/a/modules/b/HEAD":        {".git/modules/a/modules/b", "", "HEAD", Head},
		".git/worktrees/w/modules/s/logs/HEAD": {".git/worktrees/w/modules/s", "", "logs/HEAD", Log},
	} {
		if got, ok := Locate(path); got != want || ok != (want != File{}) {
			t.Errorf("Locate(%q) = %+v, %v, want %+v", path, got, ok, want)
		}
	}
	if n := testing.AllocsPerRun(10, func() { Locate("an/ordinary/path.txt") }); n != 0 {
		t.Errorf("an ordinary path costs %v allocations, want 0", n)
	}
}

// An index describes an index with one entry.
type index struct {
	version, idSize   int
	stat, mode, blob  byte
	name, extension   string
	intendsToAddEntry bool
}

func (x index) bytes() []byte {
	entry := bytes.Repeat([]byte{x.stat}, statSize)
	copy(entry[modeAt:], []byte{0, 0, 0x81, x.mode})
	entry = append(entry, bytes.Repeat([]byte{x.blob}, x.idSize)...)
	entry = append(entry, 0, byte(len(x.name)))
	if x.intendsToAddEntry {
		entry[len(entry)-2] = 0x40
		entry = append(entry, 0x20, 0)
	}
	if x.version == 4 {
		entry = append(entry, 0)
	}
	for entry = append(entry, x.name+"\x00"...); x.version < 4 && len(entry)%8 != 0; {
		entry = append(entry, 0)
	}
	data := append([]byte{'D', 'I', 'R', 'C', 0, 0, 0, byte(x.version), 0, 0, 0, 1}, entry...)
	if x.extension != "" {
		data = append(binary.BigEndian.AppendUint32(append(data, x.extension...), 1), 7)
	}
	return append(data, bytes.Repeat([]byte{x.stat}, x.idSize)...)
}

func TestOnlyARefreshKeepsTheDigest(t *testing.T) {
	for _, base := range []index{{version: 2, idSize: 20}, {version: 3, idSize: 32}, {version: 4, idSize: 20}} {
		base.name, base.blob = "file", 0xaa
		want, ok := ParseIndex(base.bytes())
		if !ok {
			t.Fatalf("%+v is not parsed", base)
		}
		for _, c := range []struct {
			name   string
			change func(*index)
			same   bool
		}{
			{"inode and times", func(x *index) { x.stat++ }, true},
			{"untracked cache", func(x *index) { x.extension = "UNTR" }, true},
			{"commit", func(x *index) { x.extension = "TREE" }, false},
			{"mode", func(x *index) { x.mode++ }, false},
			{"content", func(x *index) { x.blob++ }, false},
			{"name", func(x *index) { x.name += "s" }, false},
			{"flags", func(x *index) { x.intendsToAddEntry = true }, false},
		} {
			x := base
			c.change(&x)
			if got, ok := ParseIndex(x.bytes()); !ok || (got == want) != c.same {
				t.Errorf("version %d, %s: got same %v, parsed %v, want same %v", x.version, c.name, got == want, ok, c.same)
			}
		}
		if _, ok := ParseIndex(base.bytes()[:70]); ok {
			t.Errorf("version %d: a truncated index is parsed", base.version)
		}
	}
}

func TestIndexFiles(t *testing.T) {
	for _, x := range []index{{version: 2, idSize: 20}, {version: 3, idSize: 32, intendsToAddEntry: true}, {version: 4, idSize: 20}} {
		x.name, x.blob, x.stat = "d/file", 0xaa, 1
		const word = 0x01010101
		want := map[string]Stat{"d/file": {Time{word, word}, Time{word, word}, word}}
		if got := IndexFiles(x.bytes()); !reflect.DeepEqual(got, want) {
			t.Errorf("version %d: got %v, want %v", x.version, got, want)
		}
		x.extension = "link"
		if got := IndexFiles(x.bytes()); got != nil {
			t.Errorf("version %d: got %v for a split index, want nil", x.version, got)
		}
	}
}

// packed returns the packed refs that text lists as in "heads/main=1 tags/v=2".
func packed(t *testing.T, text string) Packed {
	t.Helper()
	var file string
	for ref := range strings.FieldsSeq(text) {
		name, digit, _ := strings.Cut(ref, "=")
		file += id(digit) + " refs/" + name + "\n"
	}
	p, ok := ParsePacked([]byte(file))
	if !ok {
		t.Fatalf("%q is not parsed", file)
	}
	return p
}

func TestMergePacked(t *testing.T) {
	precedes := func(old Tip, next string) bool { return old.ID == id("1") && next == id("2") }
	for _, c := range []struct{ name, base, named, other, want, displaced string }{
		{"new refs", "", "b=1", "a=1", "a=1 b=1", ""},
		{"one side each", "a=3 b=3", "a=4 b=3", "a=3 b=5", "a=4 b=5", ""},
		{"deletions", "a=3 b=3", "a=3", "b=3", "", ""},
		{"a move wins over a deletion", "a=3 b=3", "a=4", "b=4", "a=4 b=4", ""},
		{"known order", "", "a=1 b=2", "a=2 b=1", "a=2 b=2", ""},
		{"both have moved it", "a=3", "a=4", "a=5", "a=4", "a=5"},
		{"a remote ref", "", "remotes/a=4", "remotes/a=5", "remotes/a=4", ""},
	} {
		got, displaced := MergePacked(packed(t, c.base), packed(t, c.named), packed(t, c.other), precedes)
		want, wantDisplaced := packed(t, c.want).Text(), packed(t, c.displaced).ChangedSince(Packed{})
		if !bytes.Equal(got.Text(), want) || !slices.Equal(displaced, wantDisplaced) {
			t.Errorf("%s: got\n%s%v, want\n%s%v", c.name, got.Text(), displaced, want, wantDisplaced)
		}
	}
}

func TestPackedNamesStayBelowRefs(t *testing.T) {
	for _, name := range []string{"hooks/pre-commit", "refs/../config", "refs//x", "refs/x/", "refs/.resonate", "refs/a\x00b"} {
		if _, ok := ParsePacked([]byte(id("1") + " " + name + "\n")); ok {
			t.Errorf("the name %q is accepted", name)
		}
	}
}

// reflog returns the log of a ref that has had these values.
func reflog(digits ...string) (log string) {
	for i, digit := range digits[1:] {
		log += id(digits[i]) + " " + id(digit) + " u <u@example.org> 1 +0000\tcommit\n"
	}
	return log
}

func TestPrecedes(t *testing.T) {
	log := []byte(reflog("1", "2", "3"))
	for pair, want := range map[string]bool{"13": true, "23": true, "12": false, "43": false, "32": false} {
		if got := Precedes(log, id(pair[:1]), id(pair[1:])); got != want {
			t.Errorf("%s: got %v, want %v", pair, got, want)
		}
	}
}

func TestRefThatASyncReplacedHasNotMovedOn(t *testing.T) {
	log := []byte(reflog("1", "2") + reflog("5", "6"))
	if Precedes(log, id("2"), id("6")) || !Precedes(log, id("5"), id("6")) {
		t.Errorf("only 5 precedes 6 in:\n%s", log)
	}
}

func TestAdvice(t *testing.T) {
	const resolve = `resonate conflicts resolve '/it'\''s/.git' -keep both`
	const reset = `git -C '/it'\''s' reset -q`
	const merge = `(cd '/it'\''s' && git add -u && ` +
		`git diff -z --name-only --no-renames --diff-filter=d HEAD...main.c | git update-index -z --add --remove --stdin && ` +
		`git merge --autostash --no-edit main.c && git reset -q && git branch -d main.c)`
	for _, c := range []struct {
		name, copies string
		files        map[string]string
		want         []string
	}{
		{"index", "index", nil, []string{reset, resolve}},
		{"checked-out branch", "index refs/heads/main", nil, []string{reset, merge, resolve}},
		{"git removes all copies", "refs/heads/main logs/refs/heads/main", nil, []string{reset, merge}},
		{"another branch", "refs/heads/f", nil, []string{resolve}},
		{"a commit and a switch", "logs/HEAD", nil, []string{reset, resolve}},
		{"bare", "HEAD refs/heads/main", map[string]string{"config": "[core]\n\tbare = true\n"}, []string{resolve}},
		{"a branch like a flag", "refs/heads/-x", map[string]string{"HEAD": "ref: refs/heads/-x\n"}, []string{resolve}},
		{"stashes", "logs/refs/stash",
			map[string]string{"refs/stash": id("2"), "logs/refs/stash": reflog("0", "1", "2"), "logs/refs/stash.c": reflog("0", "1", "3")},
			[]string{`git -C '/it'\''s' stash store -m 'from a conflict' ` + id("3"), resolve}},
	} {
		d := Divergence{Dir: "/it's/.git", Read: func(name string) []byte {
			if text, ok := c.files[name]; ok || name != HeadName {
				return []byte(text)
			}
			return []byte("ref: refs/heads/main\n")
		}}
		for name := range strings.FieldsSeq(c.copies) {
			f, _ := Locate(".git/" + name)
			d.Copies = append(d.Copies, Copy{f, name + ".c"})
		}
		var got []string
		for _, step := range d.Advice() {
			got = append(got, step.Command)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func FuzzParseIndex(f *testing.F) {
	f.Add(index{version: 2, idSize: 20, name: "a", extension: "TREE"}.bytes())
	f.Add(index{version: 4, idSize: 32, name: "a", intendsToAddEntry: true}.bytes())
	f.Fuzz(func(t *testing.T, data []byte) {
		if _, ok := ParseIndex(data); IndexFiles(data) != nil && !ok {
			t.Error("a malformed index has files")
		}
	})
}

func FuzzParseRefs(f *testing.F) {
	f.Add("# pack-refs with: peeled sorted \n" + id("1") + " refs/tags/v\n^" + id("2") + "\n")
	f.Add(reflog("1", "2"))
	f.Add("ref: refs/heads/main\n")
	f.Add("a/.git/worktrees/w/modules/s/index")
	f.Fuzz(func(t *testing.T, text string) {
		ParseRef([]byte(text))
		parseLog([]byte(text))
		if file, ok := Locate(text); ok && (!strings.HasPrefix(text, file.Dir+"/") || !strings.HasSuffix(text, file.Name)) {
			t.Errorf("Locate(%q) = %+v", text, file)
		}
		if p, ok := ParsePacked([]byte(text)); ok {
			if again, _ := ParsePacked(p.Text()); !reflect.DeepEqual(p, again) {
				t.Errorf("got %v after writing and parsing %v", again, p)
			}
		}
	})
}
