//go:build unix

package main

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"resonate/internal/test/level"
)

// A gitPair is two machines. sync returns when each has the changes of the other.
type gitPair struct {
	a, b gitMachine
	sync func()
}

func gitPairInPasses(t *testing.T) gitPair {
	p := newFolderPair(t, nil)
	var machines []gitMachine
	for _, s := range p.sides {
		s.mode = "both"
		p.check(os.WriteFile(s.home+"/.config/resonate/d.toml", []byte("dir = \"~/d\"\nhold = \"off\"\n"), 0o600))
		machines = append(machines, newGitMachine(t, s.dir, p.root, s.command(t.Context()).Env))
	}
	return gitPair{machines[0], machines[1], p.pass}
}

func gitPairWithDaemons(t *testing.T) gitPair {
	all := newCluster(t)
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	var machines []gitMachine
	for _, name := range []string{"a", "b"} {
		d := all.add(name, all.daemons...)
		machines = append(machines, newGitMachine(t, d.dir, filepath.Dir(all.program(exe)), d.environment()))
		d.start()
	}
	return gitPair{machines[0], machines[1], all.settled}
}

func eachGitPair(t *testing.T, test func(t *testing.T, p gitPair)) {
	t.Parallel()
	t.Run("passes", func(t *testing.T) { test(t, gitPairInPasses(t)) })
	t.Run("daemons", func(t *testing.T) { test(t, gitPairWithDaemons(t)) })
}

func TestGitignore(t *testing.T) {
	level.E2E(t)
	eachGitPair(t, func(t *testing.T, p gitPair) {
		p.a.run("echo '#include .gitignore' >../.resonateignore")
		p.sync()
		p.a.create(gitCase{})
		for _, script := range []string{
			`printf '*.log\ndist/\nlogs\n.env\n' >.gitignore; mkdir dist; for f in .env a.log b.log dist/x dist/y; do echo $f >$f; done
				git add .gitignore; git add -f a.log; commit gen`,
			"git add -f dist/x; git commit -qm dist",
			"git checkout -qb other; git rm -q gen a.log dist/x; echo gen >>.gitignore; git commit -qam other",
			"git checkout -q main",
			"git update-index --split-index; git add -f b.log; git commit -qm b",
			"git checkout -q other",
		} {
			p.a.run(script)
			p.sync()
			const status = " | sort; GIT_OPTIONAL_LOCKS=0 git status -s"
			want := p.a.run("git ls-files -co --exclude-standard" + status)
			if got := p.b.run("find . -name .git -prune -o -type f -print | cut -c3-" + status); got != want {
				t.Fatalf("after %s, the peer has\n%swant\n%s", script, got, want)
			}
		}
		p.a.run("echo base >>.gitignore; git rm -q --cached base")
		p.sync()
		p.a.run("rm base")
		p.sync()
		p.b.run("test -e base")
	})
}

func TestGitignoreInLinkedWorkTree(t *testing.T) {
	level.E2E(t)
	eachGitPair(t, func(_ *testing.T, p gitPair) {
		p.a.run("echo '#include .gitignore' >../.resonateignore")
		p.sync()
		p.a.create(gitCase{})
		p.a.run("echo dist >.gitignore; mkdir dist; echo x >dist/x; git add -f .; git commit -qm x")
		p.a.run("git worktree add -q ../a; git worktree add -q ../z")
		p.sync()
		p.b.run("cat ../a/dist/x ../z/dist/x")
	})
}

// rm -r may reach .git long before the tracked files.
func TestGitignoreInDeletedProject(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	p := gitPairWithDaemons(t)
	p.a.run("echo '#include .gitignore' >../.resonateignore")
	p.sync()
	p.a.create(gitCase{})
	p.a.run(`printf '.env\ndist\n*.log\n' >.gitignore; mkdir dist; touch .env dist/x a.log; git add -f .; git commit -qm x`)
	p.sync()
	p.a.run("rm -rf .git")
	p.sync()
	p.a.run("echo SECRET >.env; rm -r dist a.log")
	p.sync()
	p.b.run("test ! -e dist; test ! -e a.log; test ! -s .env")
}

func TestGitignoreKeepsPeersSecrets(t *testing.T) {
	level.E2E(t)
	eachGitPair(t, func(_ *testing.T, p gitPair) {
		p.a.run("echo '#include .gitignore' >../.resonateignore")
		p.sync()
		p.a.create(gitCase{})
		p.a.run(`printf '.env\nconf\nkey\n' >.gitignore`)
		p.sync()
		p.b.run("mkdir conf; echo SECRET | tee .env conf/x key")
		p.sync()
		p.a.run(`mkdir conf; echo template | tee .env conf/x conf/y; git add -f .env conf; printf '.env\nconf\n' >.gitignore`)
		p.sync()
		p.sync()
		p.a.run("if grep -r SECRET .; then false; fi")
		p.b.run("grep SECRET .env; grep SECRET conf/x; cat conf/y; rm .env; resonate ignore remove ./.env")
		p.sync()
		p.b.run("grep template .env")
	})
}

func TestGitignoreInOddRepositories(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	const status = "resonate status || true"
	for _, c := range []struct{ name, script, here, there string }{
		{name: "a copied submodule", script: "echo 'gitdir: ../.git/modules/app' >app/.git"},
		{name: "an empty repository in a tracked directory", script: "git init -q app"},
		{name: "a link to a directory in the folder", script: "mv .git ../r.git; ln -s ../r.git .git"},
		{name: "a link out of the folder", script: "mv .git $SHARED/r.git; ln -s $SHARED/r.git .git"},
		{name: "an ignored repository", script: "echo .git >>../.resonateignore"},
		// The rule file is named as unreadable, or as missing if the daemon has read it in its short time on the disk.
		{name: "a sparse checkout", script: "git sparse-checkout set --no-cone /app/", here: "r/.gitignore: it"},
		{name: "a damaged index", script: "echo DIRC >.git/index", here: "r/.git/index: git's index cannot be read", there: "true"},
		{name: "another letter case", script: "git config core.ignoreCase true; echo SECRET >app/A.JAR", here: "r/app/A.JAR: it is ignored"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			p := gitPairWithDaemons(t)
			p.sync()
			p.a.run(`echo '#include .gitignore' >../.resonateignore; resonate ignore /r`)
			p.a.create(gitCase{before: `printf '.env\n*.jar\nbackup\n' >.gitignore; mkdir app; touch app/w.jar app/backup-journal
				git add -f .; git commit -qm x; echo SECRET >app/.env; ` + c.script})
			p.sync()
			p.a.run("resonate ignore remove /r")
			p.sync()
			p.b.run("if grep -rs SECRET ..; then false; fi; " + cmp.Or(c.there, "cat app/w.jar app/backup-journal"))
			if got := p.a.run(status); !strings.Contains(got, c.here) {
				t.Errorf("got the status\n%swant %q in it", got, c.here)
			}
		})
	}
}

func TestStopSendsWhatWaitsForGitignore(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	p := gitPairWithDaemons(t)
	p.a.run("echo '#include .gitignore' >../.resonateignore")
	p.sync()
	p.a.run("mkdir new; echo x >new/x; resonate stop ..")
	p.b.run("cat new/x")
}

func TestGitWorkTreeOutlastsPruning(t *testing.T) {
	level.E2E(t)
	eachGitPair(t, func(_ *testing.T, p gitPair) {
		p.a.create(gitCase{})
		for _, tree := range []string{"$SHARED/w", "../w"} {
			p.a.run("git worktree add -q --detach " + tree + "; cd " + tree + "; commit x; pwd >staged; git add staged")
			p.a.run("git config extensions.worktreeConfig true; git -C " + tree + " config --worktree own.key 1")
			p.sync()
			// As where the path does not exist. A daemon of a may send the first files back before rm has ended.
			p.b.run("rm -r .git/worktrees || test -d .git/worktrees/w; git gc -q --prune=now")
			p.sync()
			p.a.run("cd " + tree + "; git fsck; has x; git show :staged; git config own.key")
			p.b.run("test -e .git/worktrees/w/HEAD")
			p.a.run("git worktree remove -f " + tree)
			p.sync()
			p.b.run("test ! -e .git/worktrees/w; test ! -e ../w")
		}
	})
}

// randomGitWork returns a script with some ordinary work. Its files and branches begin with name.
func randomGitWork(random *rand.Rand, name string) (script string) {
	steps := []string{
		"commit $n", "commit $n", "for i in 1 2 3 4 5; do commit $n-$i; done", "git checkout -qb $n-branch; commit $n",
		"git checkout -q main", "git gc -q", "git gc -q --prune=now", "git pack-refs --all", "git tag -f v1", "git tag -am t $n-tag",
		"echo $n >base; git stash -q", "status",
	}
	for i := range 1 + random.IntN(5) {
		script += fmt.Sprintf("n=%s%d; %s\n", name, i, steps[random.IntN(len(steps))])
	}
	return script
}

func TestGitRandomHistories(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	seed := level.Seed(t)
	for i := range 50 {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			random, p := rand.New(rand.NewPCG(uint64(seed), uint64(i))), gitPairInPasses(t)
			before, a, b := randomGitWork(random, "s"), randomGitWork(random, "a"), randomGitWork(random, "b")
			t.Log(before, a, b)
			p.a.create(gitCase{before: before})
			p.sync()
			p.a.run(a)
			p.b.run(b)
			commits := slices.Concat(p.a.kept(), p.b.kept())
			p.sync()
			p.a.mustBeWhole(nil)
			p.b.mustBeWhole(nil)
			p.a.run("if resonate conflicts | grep -q 'a git repository'; then resonate conflicts resolve .git -keep " +
				[]string{"both", "mine"}[i%2] + "; fi")
			p.sync()
			p.a.mustBeWhole(commits)
			p.b.mustBeWhole(commits)
		})
	}
}
