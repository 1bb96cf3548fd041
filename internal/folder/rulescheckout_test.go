package folder

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"resonate/internal/folder/ignore"
	"resonate/pkg/fs/safefs"
)

// syncedFiles are the records of a node that has synced these files.
type syncedFiles map[string]safefs.Info

func (s syncedFiles) IsAsSynced(path string, info safefs.Info) bool { return s[path] == info }
func (s syncedFiles) WasSynced(path string) bool                    { return s[path].Kind != 0 }
func (s syncedFiles) SyncedMTime(path string) int64                 { return s[path].MTime }
func (syncedFiles) IsMadeHere(string) bool                          { return true }

func TestOnlyAPersonsEditReleases(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("it needs a POSIX shell, and creation times")
	}
	// $R has the patterns "a" in the branch old, and "a" and ".env" in main. tick waits for the clock of the disk.
	const setup = `git init -qb main; echo a >$R; git add .; git commit -qm 1; git branch old; echo .env >>$R; git commit -qam 2`
	const tick = `tick() { touch "$HOME/1" "$HOME/2"; until [ "$HOME/2" -nt "$HOME/1" ]; do touch "$HOME/2"; done; }; tick; `
	for _, row := range []struct {
		name, file, script string
		stopped, released  bool
		needsBirth         bool // without creation times, it may be a checkout
	}{
		{name: "a checkout", script: "git checkout -q old"},
		{name: "a checkout of a .gitignore", file: "folder/.gitignore", script: "git switch -q old"},
		{name: "a repository around the folder", file: "../folder/.resonateignore", script: "git reset -q --hard old"},
		{name: "a split index", script: "git update-index --split-index; git checkout -q old"},
		{name: "git has not written its index yet", script: "touch .git/index.lock; rm $R; echo a >$R"},
		{name: "a checkout and an edit", script: "git checkout -q old; tick; echo b >>$R", stopped: true},
		{name: "a file that was never seen", script: "rm .env; mkdir d; touch d/.env; git checkout -q old", stopped: true},
		{name: "an edit", script: "echo b >$R", released: true},
		{name: "an edit while stopped", script: "echo a >$R", stopped: true, released: true},
		{name: "an edit before git starts", script: "echo b >$R; tick; touch .git/index.lock", released: true, needsBirth: true},
		{name: "an edit that is committed at once", script: "echo b >$R; tick; git commit -qam 3", released: true, needsBirth: true},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			files, name := map[string]string{"folder/sub/f": "", "state/ignore": ""}, ignore.Name
			if strings.HasSuffix(row.file, ignore.GitName) {
				files["folder/"+ignore.Name], name = ignore.IncludeGit, ignore.GitName
			}
			open := rulesOver(t, files)
			top := open().root.Name()
			run := func(script string) {
				cmd := exec.CommandContext(t.Context(), "bash", "-ec", tick+script)
				cmd.Dir, cmd.Env = top, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "R=" + filepath.Join(top, name),
					"GIT_CONFIG_NOSYSTEM=1", "EMAIL=u@example.org", "GIT_AUTHOR_NAME=u", "GIT_COMMITTER_NAME=u"}
				if strings.HasPrefix(row.file, "..") {
					cmd.Dir = filepath.Dir(top)
				}
				if out, err := cmd.CombinedOutput(); err != nil {
					t.Fatalf("%s: %v\n%s", script, err, out)
				}
			}
			run(setup + `; touch "$(dirname $R)/.env"`)
			s, known := open(), make(syncedFiles)
			s.opened = time.Now().Add(-time.Minute)
			known[name], _ = s.root.Lstat(name)
			if born, _ := s.root.BirthTime(name); born == 0 && row.needsBirth {
				row.released = false
			}
			s.NoteIgnored(".env", false, known)
			run(row.script)
			if row.stopped {
				if err := s.Save(); err != nil {
					t.Fatal(err)
				}
				s = open()
			}
			for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
				if _, err := s.Refresh("", name, "", known); err == nil {
					break
				} else if time.Now().After(deadline) {
					t.Fatal(err)
				}
			}
			if released := !s.Ignored(".env", false) && !s.Ignored("d/.env", false); released != row.released {
				t.Errorf("the file is released: got %t, want %t", released, row.released)
			}
			if _, err := s.root.Lstat("d/.env"); err == nil && !s.Ignored("d/.env", false) {
				t.Error("d/.env is released")
			}
		})
	}
}
