package gitsync

import (
	"bytes"
	"io/fs"
	"os"
	"os/exec"
	"testing"

	"resonate/internal/engine/transfer"
	"resonate/internal/test/fixture"
	"resonate/internal/test/level"
	"resonate/merkle"
)

// twoBranches makes the repository r. Its branch "old" has other contents, and lacks a directory.
const twoBranches = `mkdir r; cd r; git init -q -b old --template= $INIT
mkdir src; echo 1 >src/a; echo 1 >src/ab; ln -s one link; git add .; git commit -qm 1; git checkout -qb main
mkdir new; echo 2 | tee src/a src/ab new/c; ln -sf two link; git add .; git commit -qm 2; echo mine >untracked
`

func TestRoutineWorkOfRealGit(t *testing.T) {
	level.E2E(t)
	for _, row := range []struct {
		name, init, before, work string
		routine, busy            bool // all changes are, or else none
	}{
		{name: "gc", work: "git gc -q", routine: true},
		{name: "second gc", before: "git gc -q; git commit -q --allow-empty -m 3", work: "git gc -q", routine: true},
		{name: "switch", work: "git checkout -q old", routine: true},
		{name: "switch with index version 4", before: "git update-index --index-version 4", work: "git checkout -q old", routine: true},
		{name: "switch with SHA-256", init: "--object-format=sha256", work: "git checkout -q old", routine: true},
		{name: "switch in a linked work tree", before: "git worktree add -q w", work: "git -C w checkout -q old", routine: true},
		{name: "repository deleted", before: "git gc -q", work: "rm -rf .git"},
		{name: "project deleted", work: "cd ..; rm -rf r"},
		{name: "objects deleted", work: "rm -rf .git/objects/??; echo x >.git/logs/HEAD"},
		{name: "objects overwritten", before: "git gc -q", work: "for f in .git/objects/pack/*; do rm -f $f; echo x >$f; done"},
		{name: "work tree deleted", work: "rm -r src new untracked"},
		{name: "work tree overwritten", work: "echo garbage | tee src/a new/c"},
		{name: "in the middle of a switch", work: "touch .git/index.lock; rm -r new", busy: true},
	} {
		t.Run(row.name, func(t *testing.T) {
			f := fixture.New(t)
			shell(t, f, "INIT="+row.init+"\n"+twoBranches+row.before)
			x, synced := &Indexes{Folder: f.Folder}, contents(f)
			for path, data := range synced {
				e := &merkle.Entry{Kind: merkle.File, Content: transfer.BlocksIn(data).Root()}
				if err := x.store(path, e); err != nil {
					t.Fatal(err)
				}
			}
			shell(t, f, "cd r; "+row.work)
			var changed []string
			now := contents(f)
			for path, data := range synced {
				if !bytes.Equal(data, now[path]) {
					changed = append(changed, path)
				}
			}
			routine, busy := x.Routine(&f.Catalog.Tree, changed)
			if len(changed) == 0 || busy != row.busy {
				t.Errorf("%d files have changed, and busy is %v; want some, and %v", len(changed), busy, row.busy)
			}
			for _, path := range changed {
				if routine[path] != row.routine {
					t.Errorf("%s: got routine %v, want %v", path, routine[path], row.routine)
				}
			}
		})
	}
}

func shell(t *testing.T, f *fixture.Fixture, script string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
	cmd.Dir = f.Path("")
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"), "GIT_CONFIG_NOSYSTEM=1", "GIT_AUTHOR_NAME=u", "GIT_COMMITTER_NAME=u", "EMAIL=u@example.org",
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
}

// contents returns the files and the targets of the links below r.
func contents(f *fixture.Fixture) map[string][]byte {
	all := make(map[string][]byte)
	_ = fs.WalkDir(os.DirFS(f.Path("")), "r", func(path string, d fs.DirEntry, err error) error {
		if target, failed := os.Readlink(f.Path(path)); failed == nil {
			all[path] = []byte(target)
		} else if err == nil && !d.IsDir() {
			all[path] = readFile(f.Folder, path)
		}
		return nil
	})
	return all
}
