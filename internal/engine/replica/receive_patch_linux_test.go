package replica

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"resonate/internal/folder"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
	"resonate/pkg/fs/safefs"
)

// A patchPair is two nodes with the large file "f". The user of a edits it, and b has had two versions, so that the
// next is a patch.
type patchPair struct {
	t        *testing.T
	a, b     *node
	versions []string // that have stood at b, the oldest first
}

func newPatchPair(t *testing.T) *patchPair {
	p := startPatchPair(t)
	made := t.TempDir() + "/f"
	writeFile(t, made, noise(1, longFile+1<<20))
	p.must(os.Rename(made, p.a.path("f")))
	p.arrives()
	p.edit(1 << 20)
	return p
}

func startPatchPair(t *testing.T) *patchPair {
	needsLinux(t, "leases")
	p := &patchPair{t: t, a: startNode(t, "a", nil), b: startNode(t, "b", nil)}
	from, err := os.CreateTemp(t.TempDir(), "")
	p.must(err)
	defer from.Close()
	to, err := os.CreateTemp(t.TempDir(), "")
	p.must(err)
	defer to.Close()
	if safefs.Clone(to, from) {
		t.Skip("this file system has clones, and needs no patches")
	}
	connect(p.a, p.b)
	return p
}

func skipLongPatches(t *testing.T) {
	if testing.Short() {
		t.Skip("reads a large file many times")
	}
}

func (p *patchPair) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *patchPair) read(n *node) string {
	data, err := os.ReadFile(n.path("f"))
	p.must(err)
	return string(data)
}

// writeAt writes to the file of a node in place. A negative offset is its end.
func (p *patchPair) writeAt(n *node, at int64, data string) {
	f, err := os.OpenFile(n.path("f"), os.O_WRONLY, 0)
	p.must(err)
	if at < 0 {
		at, err = f.Seek(0, 2)
		p.must(err)
	}
	_, err = f.WriteAt([]byte(data), at)
	p.must(errors.Join(err, f.Close()))
}

func (p *patchPair) edit(at int64) {
	p.writeAt(p.a, at, fmt.Sprint("edit ", len(p.versions)))
	p.arrives()
}

// arrives waits until b has what a has. It opens the file only then: who has it open may hinder a patch.
func (p *patchPair) arrives() {
	p.t.Helper()
	want := p.read(p.a)
	root := blocksOf(p.t, want).Root()
	until(p.t, "b has the version", func() bool { e := p.b.entry("f"); return e.Live() && e.Content == root })
	if p.read(p.b) != want {
		p.t.Fatal("b has other bytes than it has agreed to")
	}
	p.versions = append(p.versions, want)
}

// wantPatches counts the patches. A test that wants any must not be parallel: a child process of another test has all
// descriptors until its exec, and one of the spare prevents the lease.
func (p *patchPair) wantPatches(want int) {
	p.t.Helper()
	if got := strings.Count(p.b.log.String(), "msg=patched"); got != want {
		p.t.Errorf("%d versions were patched, want %d", got, want)
	}
}

// wantKept wants the history of b to give these versions, the oldest first.
func (p *patchPair) wantKept(want []string) {
	p.t.Helper()
	r := p.b.replica()
	until(p.t, "no patch is under way", func() bool { left, _ := r.root.ReadDir(folder.PatchDir); return len(left) == 0 })
	kept, err := r.History(p.t.Context(), "f")
	if p.must(err); len(kept) != len(want) {
		safety.Fatalf(p.t, "%d versions are kept, want %d", len(kept), len(want))
	}
	slices.Reverse(kept)
	for i, k := range kept {
		temp := r.folder.TempName()
		p.must(r.history.CopyKept(p.t.Context(), k, temp))
		got, err := os.ReadFile(p.b.path(temp))
		if p.must(errors.Join(err, os.Remove(p.b.path(temp)))); string(got) != want[i] {
			safety.Errorf(p.t, "version %d is restored with other bytes", i)
		}
	}
}

func (p *patchPair) earlier() []string { return p.versions[:len(p.versions)-1] }

// TestHistoryOfAPatchedFileSurvivesItsDestruction edits a disk image, which a user of the receiver then destroys.
func TestHistoryOfAPatchedFileSurvivesItsDestruction(t *testing.T) {
	level.E2E(t)
	p := newPatchPair(t)
	p.wantPatches(0)
	p.edit(3 << 20)
	grown := t.TempDir() + "/f"
	p.must(errors.Join(os.WriteFile(grown, []byte(p.read(p.a)), 0o600), os.Truncate(grown, longFile+2<<20), os.Rename(grown, p.a.path("f"))))
	p.arrives()
	p.edit(0)
	sameFolders(t, p.a, p.b)
	if p.wantPatches(3); strings.Contains(p.b.log.String(), "msg=published") {
		t.Error("the receiver has published what it had received")
	}
	if info, err := os.Stat(p.b.path("f")); err != nil || info.Mode() != 0o600 {
		t.Errorf("the patched file is %v (%v), want the mode 0600", info, err)
	}

	p.b.write("f", "destroyed in place")
	p.must(os.Rename(p.b.path("f"), p.b.path("g")))
	p.b.remove("g")
	holds(t, tree{}, p.a, p.b)
	kept, err := p.b.replica().History(t.Context(), "f")
	p.must(err)
	_, err = p.b.replica().Restore(t.Context(), "f", kept[len(kept)-1].Time.Add(-time.Microsecond))
	p.must(err)
	holds(t, tree{"f": p.versions[0]}, p.a, p.b)
}

// TestShorterFileIsPatchedOnceItHasBeenRead edits a file whose record is in doubt after each swap, until the receiver
// has read it.
func TestShorterFileIsPatchedOnceItHasBeenRead(t *testing.T) {
	level.Slow(t)
	p := startPatchPair(t)
	made := t.TempDir() + "/f"
	writeFile(t, made, noise(1, longFile/2))
	p.must(os.Rename(made, p.a.path("f")))
	p.arrives()
	for i := range 3 {
		p.edit(int64(i))
		until(t, "b has read the file", func() (known bool) {
			r := p.b.replica()
			p.must(r.loop.Do(t.Context(), func() { known = r.knownAt("f") != nil && !r.at("f").is(beingRead) }))
			return known
		})
	}
	p.wantPatches(2)
	p.wantKept(p.earlier())
}

// TestReaderOfAPatchedLogSeesOnlyWholeVersions appends to a log. A reader at the receiver has to find a version that
// was written, each time.
func TestReaderOfAPatchedLogSeesOnlyWholeVersions(t *testing.T) {
	level.E2E(t)
	skipLongPatches(t)
	p := newPatchPair(t)
	begin := p.read(p.a)
	var reader sync.WaitGroup
	done := make(chan struct{})
	defer reader.Wait()
	line := strings.Repeat("one more line\n", 1000)
	for i := range 8 {
		if i == 4 {
			p.wantPatches(4)
			defer close(done)
			reader.Go(func() {
				for {
					data, err := os.ReadFile(p.b.path("f"))
					if rest, ok := strings.CutPrefix(string(data), begin); !ok || rest != strings.Repeat(line, len(rest)/len(line)) {
						t.Errorf("a reader has found %d bytes that nobody wrote (%v)", len(data), err)
					}
					select {
					case <-done:
						return
					default:
					}
				}
			})
		}
		p.writeAt(p.a, -1, line)
		p.arrives()
	}
	p.wantKept(p.earlier())
}

// TestPatchNeverChangesAMappedVersion keeps a version mapped at the receiver, as a reader of LMDB does.
func TestPatchNeverChangesAMappedVersion(t *testing.T) {
	level.E2E(t)
	skipLongPatches(t)
	p := newPatchPair(t)
	f, err := os.Open(p.b.path("f"))
	p.must(err)
	was := p.read(p.b)
	mapped, err := syscall.Mmap(int(f.Fd()), 0, len(was), syscall.PROT_READ, syscall.MAP_SHARED)
	p.must(errors.Join(err, f.Close()))
	defer syscall.Munmap(mapped)
	for i, patches := range []int{1, 1, 2} { // the second would write to what is mapped
		p.edit(int64(2+i) << 20)
		p.wantPatches(patches)
	}
	if string(mapped) != was {
		t.Error("the map has changed under its reader")
	}
	p.wantKept(p.earlier())
}

func TestFileWithTwoNamesIsNotPatched(t *testing.T) {
	t.Parallel()
	skipLongPatches(t)
	p := newPatchPair(t)
	other := t.TempDir() + "/other"
	p.must(os.Link(p.b.path("f"), other))
	p.edit(2 << 20)
	p.edit(3 << 20)
	p.wantPatches(0)
	if got, err := os.ReadFile(other); string(got) != p.versions[1] {
		t.Errorf("the other name has changed (%v)", err)
	}
}

func TestSpareIsPatchedAfterARestart(t *testing.T) {
	skipLongPatches(t)
	p := newPatchPair(t)
	p.must(p.b.end())
	p.b.start()
	sameFolders(t, p.a, p.b)
	p.edit(2 << 20)
	p.wantPatches(1)
	p.wantKept(p.earlier())
}

// writeDuringAPatch returns a pair in which the user of b has written when the patch of an edit of a reached a label.
func writeDuringAPatch(t *testing.T, label safefs.Label) *patchPair {
	p := newPatchPair(t)
	before := p.b.entry("f").Content
	reached := p.b.once(label, func() { p.writeAt(p.b, 5<<20, "of b") })
	p.writeAt(p.a, 3<<20, "of a")
	until(t, "the edit arrives", func() bool { return reached() || p.b.entry("f").Content != before })
	if !reached() {
		t.Fatalf("no patch has reached %s", label)
	}
	return p
}

// TestLocalWriteDuringAPatchBecomesAConflict writes to the file while the patch is made, and in the instant of its
// swap.
func TestLocalWriteDuringAPatchBecomesAConflict(t *testing.T) {
	level.E2E(t)
	for _, label := range []safefs.Label{"patch.write", "apply.swap"} {
		p := writeDuringAPatch(t, label)
		until(t, "a conflict copy", func() bool { // without opening f: a patch that has a reader is not undone
			copies, _ := filepath.Glob(p.b.path("f.conflict-*"))
			return len(copies) == 1
		})
		var found string
		for _, content := range sameFolders(t, p.a, p.b) {
			found += content[3<<20:][:4] + content[5<<20:][:4]
		}
		if !strings.Contains(found, "of a") || !strings.Contains(found, "of b") {
			t.Errorf("at %s: the two files have %q, want both edits", label, found)
		}
		p.wantPatches(0)
		if !p.b.keeps(p.versions[0]) {
			t.Errorf("at %s: the spare is not back in the history", label)
		}
	}
}

// TestPatchedDatabaseStaysConsistent has SQLite change a database whose journal stays beside it, and read it at the
// receiver.
func TestPatchedDatabaseStaysConsistent(t *testing.T) {
	level.E2E(t)
	skipLongPatches(t)
	if _, err := exec.LookPath("sqlite3"); err != nil {
		skip(t, "needs sqlite3")
	}
	p := startPatchPair(t)
	sql := func(args ...string) string {
		out, err := exec.Command("sqlite3", args...).CombinedOutput()
		if err != nil {
			t.Fatalf("sqlite3 %q: %v: %s", args, err, out)
		}
		return strings.TrimSpace(string(out))
	}
	made := t.TempDir() + "/f"
	sql(made, `create table t(id integer primary key, n, pad); with recursive c(i) as (values(1) union all
		select i+1 from c where i < 3000) insert into t select i, 100, randomblob(3500) from c`)
	p.must(os.Rename(made, p.a.path("f")))
	p.arrives()
	for i := 1; i <= 4; i++ {
		sql(p.a.path("f"), fmt.Sprintf(`pragma journal_mode=persist; begin; update t set n = n-1 where id = 1;
			update t set n = n+1 where id = %d; commit`, 700*i))
		sameFolders(t, p.a, p.b)
		p.arrives()
		got := sql("-readonly", p.b.path("f"), "pragma integrity_check; select sum(n), min(n) from t")
		if want := fmt.Sprint("ok\n300000|", 100-i); got != want {
			t.Fatalf("the receiver's database says %q, want %q", got, want)
		}
	}
	if !strings.Contains(p.b.log.String(), "msg=patched") {
		t.Error("no version was patched")
	}
}
