package patterns

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/folder/ignore"
	"resonate/internal/folder/ignore/gitignore"
	"resonate/internal/ui/display"
	"resonate/internal/ui/ignorefile"
	"resonate/internal/ui/locate"
	"resonate/pkg/appfiles/gitrepo"
	"resonate/pkg/fs/safefs"
)

const (
	searchTime = 2 * time.Second // bounds each search for a .gitignore
	hintDirs   = 200             // how many directories are searched for the hint, for which each start waits
	listBatch  = 1024            // how many names are listed between two looks at the clock

	// noticeTime is how long DecideGitignore waits for a daemon. That reads the rule file at once; the rest of the wait
	// is for its first scan and its peers.
	noticeTime = 3 * time.Second
)

// GitignoreHint returns a line that tells the user of a .gitignore in the folder top on which nobody has decided, or
// "".
func GitignoreHint(top string) string {
	file := findGitignore(top, hintDirs, time.Now().Add(searchTime))
	if file == "" {
		return ""
	}
	if countsByDefault(top) {
		return "the files that " + display.Name(file) + " lists stay on this machine until you decide; " + folder.GitAnswers(top)
	}
	return "the files that " + display.Name(file) + " lists are synced too; to leave them out: resonate ignore -gitignore -dir " + display.ShellPath(top)
}

func countsByDefault(top string) bool {
	root, err := safefs.Open(top)
	if err != nil {
		return true
	}
	defer root.Close()
	return folder.GitCountsByDefault(root)
}

// UndecidedGitignore returns the path of a .gitignore about which the user is to be asked before the folder top is
// shared, or "". A folder that is shared already has none.
func UndecidedGitignore(top string) string {
	if locate.IsShared(top) {
		return ""
	}
	return findGitignore(top, math.MaxInt, time.Now().Add(searchTime))
}

// findGitignore returns the path of a .gitignore on which nobody has decided, or "". It
// searches at most maxDirs directories, the shallowest first.
func findGitignore(top string, maxDirs int, deadline time.Time) string {
	if _, err := os.Lstat(filepath.Join(top, folder.NoGitignorePath)); err == nil && !countsByDefault(top) {
		return ""
	}
	dirs := []string{top}
	for i := 0; i < min(len(dirs), maxDirs); i++ {
		if rules := rulesIn(dirs[i]); !gitignore.IncludedBy(rules) && !gitignore.DisregardedBy(rules) {
			file := filepath.Join(dirs[i], ignore.GitName)
			if info, err := os.Lstat(file); err == nil && !info.IsDir() {
				return file
			}
			dirs = append(dirs, subdirectories(dirs[i], deadline)...)
		}
		if time.Now().After(deadline) {
			break
		}
	}
	return ""
}

// subdirectories returns those of dir in which a .gitignore can count, as far as they are listed by the deadline.
func subdirectories(dir string, deadline time.Time) (dirs []string) {
	f, err := os.Open(dir)
	if err != nil {
		return nil // the scan reports it
	}
	defer f.Close()
	for err == nil && time.Now().Before(deadline) {
		var entries []fs.DirEntry
		entries, err = f.ReadDir(listBatch)
		for _, e := range entries {
			if name := e.Name(); e.IsDir() && name != folder.StateDir && name != gitrepo.DirName {
				dirs = append(dirs, filepath.Join(dir, name))
			}
		}
	}
	return dirs
}

// IncludesGit reports whether the rule file of a directory makes .gitignore files count.
func IncludesGit(dir string) bool { return gitignore.IncludedBy(rulesIn(dir)) }

// rulesIn returns the rule file of a directory, or nil.
func rulesIn(dir string) *ignore.File {
	path := filepath.Join(dir, ignore.Name)
	if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() || info.Size() > ignore.MaxSize {
		return nil
	}
	text, _ := os.ReadFile(path) // status reports the faults of a rule file
	file, _ := ignore.Read(ignore.Name, text)
	return file
}

// GitignoreLine returns the line of a rule file that says whether .gitignore files count.
func GitignoreLine(count bool) string {
	if count {
		return ignore.IncludeGit
	}
	return ignore.DisregardGit
}

// DecideGitignore stores whether the .gitignore files count in the folder top, which need not be a synced one yet. A
// running daemon obeys that when it returns. It never removes a line from a rule file.
func DecideGitignore(ctx context.Context, top string, count bool) error {
	if rules := rulesIn(top); gitignore.IncludedBy(rules) || !count && gitignore.DisregardedBy(rules) {
		return nil
	}
	if err := storeDecision(top, count); err != nil {
		return fmt.Errorf("store whether the .gitignore files in %s count: %w", display.Name(top), err)
	}
	soon, cancel := context.WithTimeout(ctx, noticeTime)
	defer cancel()
	// The wait fails without a daemon, in a pause, or if a peer is away. None of that delays the rules.
	_ = locate.WithDaemon(soon, top, func(client *control.Client) error { return client.Wait(soon, ignore.Name) })
	return ctx.Err()
}

func storeDecision(top string, count bool) error {
	root, err := safefs.Open(top)
	if err != nil {
		return err
	}
	defer root.Close()
	if err := root.MkdirAll("rules.mkdir", folder.TmpDir, 0o700); err != nil {
		return err
	}
	if !locate.HasMarker(top) { // it may never become a synced folder
		defer func() {
			_ = root.RemoveDir("rules.rmdir", folder.TmpDir) // if they are empty
			_ = root.RemoveDir("rules.rmdir", folder.StateDir)
		}()
	}
	if count || folder.GitCountsByDefault(root) {
		return addLine(root, GitignoreLine(count))
	}
	f, err := root.Create("rules.decline", folder.NoGitignorePath, 0o600)
	if err == nil {
		return f.Close()
	}
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}

// addLine adds a line to the rule file at the top of a folder.
func addLine(root *safefs.Root, line string) error {
	was, err := ignorefile.ReadShared(root)
	if err != nil {
		return err
	}
	text := was
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	return ignorefile.WriteShared(root, was, text+line)
}
