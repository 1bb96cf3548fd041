//go:build unix

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// A gitCase is what happens to the repository "r" on two machines while they are apart. Its scripts run in r.
type gitCase struct {
	name     string
	quick    bool   // it belongs to the first level of tests
	held     bool   // in passes, the changes of one are a burst, which is approved after the meeting
	packs    bool   // its result is that of packed-refs, so it does not apply to reftable
	before   string // on one machine, before the first sync
	one, two string
	conflict string // the git directories that are reported, or ""
	resolve  string // a script in place of the advice, or ""
	then     string // must succeed on each machine once the advice is followed
}

// gitPrelude has the functions of the scripts. The subject of a commit starts with "keep" if it must stay on a ref.
const gitPrelude = `set -e
commit() { echo "$1" >"$1"; git add "$1"; git commit -qm "keep $1"; }
push() { t=$(mktemp -d "$SHARED/tmp.XXXXXX"); git clone -q ${2:-../bare.git} $t; (cd $t; commit $1; git push -q); }
stamp() { printf 200109%02d%02d%02d.%02d $((1 + $1 / 86400 % 30)) $(($1 / 3600 % 24)) $(($1 / 60 % 60)) $(($1 % 60)); }
status() { TZ=UTC0 touch -t $(stamp $$) base; git status -s; }
prune() { git reflog expire --expire=now --all; git gc -q --prune=now; }
clean() { test -z "$(git status -s)"; }
has() { for f; do git cat-file -e HEAD:$f; done; }
`

var gitCases = []gitCase{
	{name: "status, commit", quick: true, one: "status", two: "commit x", then: "clean; has x"},
	{name: "status, add", one: "status", two: "echo x >x; git add x", then: `test "$(git status -s)" = "A  x"`},
	{name: "status, checkout", before: "git checkout -qb f; commit f; git checkout -q main", one: "status", two: "git checkout -q f", then: "clean; has f"},
	{name: "status, reset", before: "echo x >x; git add x; git commit -qm x", one: "status", two: "git reset -q --hard HEAD~", then: "clean; test ! -e x"},
	{name: "status, pull", before: "git clone -q --bare . ../bare.git; push x", one: "status", two: "git pull -q ../bare.git", then: "clean; has x"},
	{name: "status, status", one: "status", two: "status", then: "clean"},
	{name: "status of an index of version 4, commit", before: "git config feature.manyFiles true; git update-index --index-version 4", one: "status", two: "commit x", then: "clean; has x"},
	{name: "status, commit with SHA-256", before: "rm -rf .git; git init -q -b main --template= --object-format=sha256; commit base", one: "status", two: "commit x", then: "clean; has x"},
	{name: "commit, add", quick: true, one: "commit x", two: "echo more >>base; git add base", conflict: "r/.git",
		resolve: "git commit -qam more; resonate conflicts resolve .git -keep both", then: "clean; has x"},
	{name: "commit and gc, add", one: "commit x; git gc -q", two: "echo more >>base; git add base", conflict: "r/.git",
		resolve: "git commit -qam more; resonate conflicts resolve .git -keep both", then: "clean; has x"},
	{name: "commit, commit", one: "commit x", two: "commit y; echo more >>base; echo u >u", conflict: "r/.git", then: `has x y; test "$(git status -s | xargs)" = "M base ?? u"`},
	{name: "commits beside an ignored file", before: "echo secret >../.resonateignore", one: "commit x; echo s >secret", two: "commit y; echo s >secret", conflict: "r/.git",
		then: `test "$(git status -s)" = "?? secret"; has x y; ! git cat-file -e $(git hash-object secret)`},
	{name: "a file becomes a directory, commit", before: "echo d >d; git add d; git commit -qm d", one: "git rm -q d; mkdir d; commit d/x", two: "commit y", conflict: "r/.git", then: "clean; has d/x y"},
	{name: "keep mine", quick: true, one: "commit x; echo x >../.resonate/mine", two: "commit y; echo y >../.resonate/mine", conflict: "r/.git",
		resolve: "resonate conflicts resolve .git -keep mine; has $(cat ../.resonate/mine || true)", then: "git diff --cached --quiet"},
	{name: "keep theirs", one: "commit x", two: "commit y", conflict: "r/.git", resolve: "resonate conflicts resolve .. -keep theirs", then: "git diff --cached --quiet"},
	{name: "commits on two branches", one: "commit x", two: "git checkout -qb f; commit y", conflict: "r/.git", then: "has y; git diff --cached --quiet"},
	{name: "gc, commit", one: "git gc -q", two: "commit y", then: "clean; has y"},
	{name: "commit and gc, commit", quick: true, one: "commit x; git gc -q", two: "commit y", conflict: "r/.git", then: "clean; has x y"},
	{name: "commit and gc, commit on a packed branch", before: "git gc -q", one: "commit x; git gc -q", two: "commit y", conflict: "r/.git", then: "clean; has x y"},
	{name: "status, commit and gc", quick: true, one: "status", two: "commit x; git gc -q", then: "clean; has x; git count-objects | grep '^0 '"},
	{name: "commit and gc, gc", one: "commit x; git gc -q", two: "git gc -q", then: "clean; has x"},
	{name: "commit and gc on both", one: "commit x; git tag -am t t; git gc -q", two: "commit y; git branch a/b; git gc -q", conflict: "r/.git", then: "clean; has x y; git rev-parse t a/b"},
	{name: "gc, amend", before: "git commit -q --allow-empty -m old", one: "git gc -q", two: "git commit -q --allow-empty --amend -m 'keep new'", then: `clean; test "$(git branch)" = "* main"`},
	{name: "packed branch deleted, gc", packs: true, before: "git branch f; git gc -q", one: "git branch -qD f", two: "commit y; git gc -q", then: `has y; test "$(git branch)" = "* main"`},
	{name: "branch pruned, commit on it", quick: true, before: "git checkout -qb f; commit f; git checkout -q main", one: "git branch -qD f; git gc -q; git reflog expire --expire=now HEAD; rm -f .git/logs/HEAD; git gc -q --prune=now", two: "git checkout -q f; commit y", then: "clean; has f y"},
	{name: "packed branch pruned, commit on it", before: "git checkout -qb f; commit f; git checkout -q main; prune", one: "git branch -qD f; prune", two: "git checkout -q f; commit y", then: "clean; has f y"},
	{name: "held prune, commit", held: true, before: "git checkout -qb f; commit f; git checkout -q main", one: "git branch -qD f; git reflog expire --expire=now --all; git prune", two: "git checkout -q f; commit y", conflict: "r/.git", then: "clean; has f y"},
	{name: "commit and gc under a low burst limit, commit", held: true, before: "commit b; commit c", one: "commit x; git gc -q", two: "commit y", conflict: "r/.git", then: "clean; has x y"},
	{name: "prune, status", before: "echo x | git hash-object -w --stdin", one: "prune", two: "status", then: "git count-objects | grep '^0 '"},
	{name: "repository deleted, commit", one: "rm -rf .git", two: "commit y", then: "has base y"},
	{name: "rebase, commit", before: "git checkout -qb f; echo f >f; git add f; git commit -qm f; git checkout -q main; commit m; git checkout -q f", one: "git rebase -q main", two: "commit y", conflict: "r/.git", then: "clean; has f m y"},
	{name: "stashes", one: "for i in 1 2; do echo $i >base; git stash -qm one$i; done", two: "for i in 3 4; do echo $i >base; git stash -qm two$i; done", conflict: "r/.git",
		then: `clean; test "$(git stash list --format=%H | while read s; do git show $s:base; done | sort -u | xargs)" = "1 2 3 4"`},
	{name: "one tag twice", before: "commit x", one: "git tag v1.0", two: "git tag v1.0 HEAD~", conflict: "r/.git", then: "test $(git tag | wc -l) = 2"},
	{name: "detached commits", before: "git checkout -q --detach", one: "commit x", two: "commit y", conflict: "r/.git", then: "git diff --cached --quiet"},
	{name: "fetch, fetch", before: "git clone -q --bare . $SHARED/bare.git; git remote add origin $SHARED/bare.git; git fetch -q", one: "push x $SHARED/bare.git; git fetch -q", two: "push y $SHARED/bare.git; git fetch -q", then: "clean"},
	{name: "commits in a shallow clone", before: "commit b; git clone -q --depth 1 file://$PWD $SHARED/shallow; rm -rf .git; mv $SHARED/shallow/.git .; git reset -q",
		one: "commit x", two: "commit y", conflict: "r/.git", then: "clean; has x y"},
	{name: "linked work tree", before: "git worktree add -q ../w; echo 'gitdir: ../r/.git/worktrees/w' >../w/.git", one: "cd ../w; commit x", two: "cd ../w; commit y", conflict: "r/.git", then: "cd ../w; git diff --cached --quiet"},
	{name: "submodule", before: "git clone -q . $SHARED/sub; git -c protocol.file.allow=always submodule -q add $SHARED/sub lib/s; git commit -qm s", one: "cd lib/s; commit x; git gc -q", two: "cd lib/s; commit y", conflict: "r/.git/modules/lib/s", then: "cd lib/s; clean; has x y"},
	{name: "bare: gc, push", before: "git clone -q --bare --no-hardlinks . ../bare.git; push b", one: "git -C ../bare.git gc -q", two: "push y", then: `cd ../bare.git; has y; test "$(git branch)" = "* main"`},
	{name: "bare: push and gc, gc", packs: true, before: "git clone -q --bare --no-hardlinks . ../bare.git; push b", one: "push x; git -C ../bare.git gc -q", two: "git -C ../bare.git gc -q", conflict: "bare.git"},
	{name: "bare: push and gc, push", before: "git clone -q --bare --no-hardlinks . ../bare.git", one: "push x; git -C ../bare.git gc -q", two: "push y", conflict: "bare.git", then: "cd ../bare.git; test $(git branch | wc -l) = 2"},
}

// reftable is true if new repositories get that format. The step "git" of .ci/full tries both.
var reftable = os.Getenv("GIT_DEFAULT_REF_FORMAT") == "reftable"

// A gitMachine runs scripts in the repository of one folder.
type gitMachine struct {
	t   *testing.T
	dir string
	env []string

	counter string // a command whose JSON has the number of conflicts
}

// newGitMachine returns the machine of a folder. The directory bin has the program, and is $SHARED for scripts.
func newGitMachine(t *testing.T, dir, bin string, env []string) gitMachine {
	if _, err := exec.LookPath("git"); err != nil && os.Getenv("RESONATE_CI") != "1" {
		t.Skip("git is not installed")
	}
	env = append(env, "PATH="+bin+":"+os.Getenv("PATH"), "SHARED="+bin, "GIT_CONFIG_NOSYSTEM=1", "GIT_CONFIG_GLOBAL=/dev/null",
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=maintenance.auto", "GIT_CONFIG_VALUE_0=false", // newer versions run it in the background
		"GIT_AUTHOR_NAME=u", "GIT_AUTHOR_EMAIL=u@example.org", "GIT_COMMITTER_NAME=u", "GIT_COMMITTER_EMAIL=u@example.org")
	if reftable {
		env = append(env, "GIT_DEFAULT_REF_FORMAT=reftable")
	}
	return gitMachine{t, dir, slices.DeleteFunc(env, func(e string) bool {
		return strings.HasPrefix(e, "GIT_DIR=") || strings.HasPrefix(e, "GIT_INDEX_FILE=") // as in a hook
	}), "resonate status -json || true"}
}

func (m gitMachine) run(script string) string {
	m.t.Helper()
	cmd := exec.CommandContext(m.t.Context(), "sh", "-c", gitPrelude+"mkdir -p r; cd r\n"+script)
	var stderr strings.Builder
	cmd.Dir, cmd.Env, cmd.Stderr = m.dir, m.env, &stderr
	out, err := cmd.Output()
	if err != nil {
		m.t.Fatalf("in %s: %s: %v\n%s%s", m.dir, script, err, out, &stderr)
	}
	return string(out)
}

func (m gitMachine) create(c gitCase) {
	m.run("git init -q -b main --template=; commit base\n" + c.before)
}

// inEach runs a git command in each git directory of the folder.
func (m gitMachine) inEach(command string) string {
	m.t.Helper()
	return m.run(`for d in $(find .. -name .resonate -prune -o -name objects -print); do git -C ${d%/*} ` + command + "; done")
}

// kept returns the commits that must stay on a ref.
func (m gitMachine) kept() []string {
	m.t.Helper()
	return strings.Fields(m.inEach("log --exclude=refs/remotes/* --all --format=%H --grep ^keep"))
}

// mustBeWhole checks that git finds no fault, and all the commits.
func (m gitMachine) mustBeWhole(commits []string) {
	m.t.Helper()
	if out := m.inEach("fsck --no-dangling --no-progress 2>&1"); out != "" {
		safety.Errorf(m.t, "git fsck in %s: %s", m.dir, out)
	}
	have := m.kept()
	for _, id := range commits {
		if !slices.Contains(have, id) {
			safety.Errorf(m.t, "in %s the commit %s is on no ref:\n%s", m.dir, id, m.inEach("log --all --oneline --decorate"))
		}
	}
}

// mustList checks which conflicts are listed and counted.
func (m gitMachine) mustList(want string) {
	m.t.Helper()
	var list []control.Conflict
	var status struct{ Conflicts int }
	err := errors.Join(
		json.Unmarshal([]byte(m.run("resonate conflicts -json")), &list),
		json.Unmarshal([]byte(m.run(m.counter)), &status),
	)
	var paths []string
	for _, c := range list {
		paths = append(paths, c.Path)
	}
	if got := strings.Join(paths, " "); err != nil || got != want || status.Conflicts != len(list) {
		m.t.Fatalf("got conflicts %q, counted as %d, want %q: %v\n%s", got, status.Conflicts, want, err, m.run("resonate conflicts"))
	}
}

// followAdvice runs the commands that "resonate conflicts" prints.
func (m gitMachine) followAdvice() {
	m.t.Helper()
	advice := m.run("resonate conflicts")
	m.t.Log(advice)
	for line := range strings.Lines(advice) {
		if command, ok := strings.CutPrefix(line, "           "); ok {
			m.run("cd /; " + command)
		}
	}
}

// gitMeeting checks the machines after they have met, follows the advice on the first, and checks them again.
func gitMeeting(c gitCase, commits []string, sync func(), machines ...gitMachine) {
	if reftable { // any changes of refs on both sides conflict, and git sees those of one side until that is resolved
		for _, m := range machines {
			m.mustBeWhole(nil)
		}
		if list := machines[0].run("resonate conflicts"); strings.Contains(list, "tables.list") && c.conflict == "" {
			machines[0].followAdvice()
			sync()
		}
	} else if !strings.Contains(c.name, "detached") { // such a commit gets its branch when the conflict is resolved
		for _, m := range machines {
			m.mustBeWhole(commits)
		}
	}
	machines[0].mustList(c.conflict)
	if c.conflict != "" {
		if c.resolve != "" {
			machines[0].run(c.resolve)
		} else {
			machines[0].followAdvice()
		}
		sync()
		machines[0].mustList("")
	}
	for _, m := range machines {
		m.mustBeWhole(commits)
		m.run("export GIT_OPTIONAL_LOCKS=0; " + c.then)
	}
}

// eachGitCase runs test for the cases in the given variants. Bit 0 of a variant swaps the machines, and bit 1 the order
// in time.
func eachGitCase(t *testing.T, cases []gitCase, variants []int, test func(t *testing.T, c gitCase, variant int)) {
	for _, c := range cases {
		if c.packs && reftable {
			continue
		}
		for _, variant := range variants {
			t.Run(fmt.Sprintf("%s/%d", c.name, variant), func(t *testing.T) {
				t.Parallel()
				test(t, c, variant)
			})
		}
	}
}

// apart has work run the scripts of a case on machine 0 and machine 1.
func (c gitCase) apart(variant int, work func(machine int, script string)) {
	for i := range 2 {
		script := i ^ variant>>1
		work(script^variant&1, []string{c.one, c.two}[script])
	}
}

func TestGitInPasses(t *testing.T) {
	if testing.Short() {
		t.Skip("each pass is two processes")
	}
	t.Parallel()
	eachGitCase(t, gitCasesThat(func(c gitCase) bool { return c.quick }), []int{2}, gitInPasses)
}

func gitCasesThat(match func(gitCase) bool) []gitCase {
	return slices.DeleteFunc(slices.Clone(gitCases), func(c gitCase) bool { return !match(c) })
}

func TestMoreGitInPasses(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	eachGitCase(t, gitCasesThat(func(c gitCase) bool { return !c.quick }), []int{3}, gitInPasses)
}

func TestGitWithDaemons(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	eachGitCase(t, gitCasesThat(func(c gitCase) bool { return c.quick || strings.Contains(c.name, "packed") }), []int{1}, gitWithDaemons)
}

func TestGitInAllOrders(t *testing.T) {
	level.Soak(t)
	eachGitCase(t, gitCases, []int{0, 1, 2, 3}, gitInPasses)
	eachGitCase(t, gitCases, []int{0, 1, 2, 3}, gitWithDaemons)
}

// gitInPasses changes the repository while no daemon runs, and compares the pass with its dry run.
func gitInPasses(t *testing.T, c gitCase, variant int) {
	p, hold := newFolderPair(t, nil), "off"
	if c.held {
		hold = "5/10%"
	}
	policy := "merge"
	if variant == 3 && c.conflict != "" {
		policy = "latest" // it must not discard a commit
	}
	var machines []gitMachine
	for _, s := range p.sides {
		s.mode = "both"
		settings := fmt.Sprintf("dir = \"~/d\"\nhold = %q\nconflict = %q\n", hold, policy)
		p.check(os.WriteFile(s.home+"/.config/resonate/d.toml", []byte(settings), 0o600))
		machines = append(machines, newGitMachine(t, s.dir, p.root, s.command(t.Context()).Env))
	}
	machines[0].create(c)
	p.pass()
	var commits []string
	c.apart(variant, func(i int, script string) {
		machines[i].run(script)
		commits = append(commits, machines[i].kept()...)
	})
	if c.held { // which changes of a burst are sent before it is recognised depends on the timing
		p.pass()
		for _, m := range machines {
			m.run("resonate held approve || true") // it may have none
		}
		p.pass()
	} else {
		p.compareDryRun()
	}
	machines[0].counter = "resonate sync .. -peer " + remoteFolder + " -port 0 -json"
	gitMeeting(c, commits, p.pass, machines...)
}

func TestGitKeepsWhatIsStagedDuringAConflict(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	staged := gitCase{name: "commit, commit", one: "commit x", two: "commit y", conflict: "r/.git", then: "git ls-files | grep -qx z",
		resolve: "echo z >z; git add z; resonate wait; resonate wait; git diff --cached --name-only | grep -qx z; resonate conflicts resolve .git -keep both"}
	if !reftable { // there the other side's refs need the advice
		eachGitCase(t, []gitCase{staged}, []int{0, 1, 2, 3}, gitWithDaemons)
	}
}

// gitWithDaemons changes the repository while each daemon runs alone. A third node meets one after the other.
func gitWithDaemons(t *testing.T, c gitCase, variant int) {
	all := newCluster(t)
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	var machines []gitMachine
	for _, name := range []string{"a", "b", "c"} {
		d := all.add(name, all.daemons...)
		d.env = append(d.env, envEnd+"=30s") // a stalled daemon would exit without its merge bases
		machines = append(machines, newGitMachine(t, d.dir, filepath.Dir(all.program(exe)), d.environment()))
		d.start()
	}
	machines[0].create(c)
	all.settled()
	before := all.restAmong("", all.daemons...)
	for _, d := range all.daemons {
		d.stop()
	}
	var commits []string
	c.apart(variant, func(i int, script string) {
		d := all.daemons[i]
		d.start()
		machines[i].run(script)
		commits = append(commits, machines[i].kept()...)
		all.restAmong(before, d)
		d.stop()
	})
	third := all.daemons[2]
	third.start()
	for _, d := range all.daemons[:2] {
		d.start()
		all.restAmong(before, d, third)
		d.stop()
	}
	all.daemons[0].start()
	all.daemons[1].start()
	all.settled()
	gitMeeting(c, commits, all.settled, slices.Concat(machines[variant%3:], machines[:variant%3])...)
}

// restAmong waits until the running daemons have the same root, other than old, and returns it. Unlike settled, it does
// not wait for the stopped ones.
func (c *cluster) restAmong(old string, running ...*daemon) (root string) {
	c.t.Helper()
	c.until(time.Minute, func() error {
		for i, d := range running {
			s, err := d.status()
			busy := s.State == "scanning" || s.State == "syncing" || s.Roots.State == old
			if err != nil || busy || i > 0 && s.Roots.State != root {
				return errors.Join(err, fmt.Errorf("%s is %s, with root %s", d.name, s.State, s.Roots.State))
			}
			root = s.Roots.State
		}
		return nil
	})
	return root
}
