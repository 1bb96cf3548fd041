// Package reftable joins two versions of the refs of a git repository in the reftable format.
//
// Git itself reads and writes the tables. It never runs in the folder, where a peer controls the configuration and the
// hooks: each version is copied to a temporary repository, which only borrows the objects.
package reftable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"resonate/pkg/appfiles/gitrepo"
)

// A Stack is a list of tables with their contents.
type Stack struct {
	List   []byte
	Tables map[string][]byte
}

// ReadStack returns the stack of the file list. read returns the content of a file beside that, or nil.
func ReadStack(list string, read func(name string) []byte) (Stack, error) {
	s := Stack{List: read(list), Tables: make(map[string][]byte)}
	names, ok := gitrepo.ParseTableList(s.List)
	if s.List == nil || !ok {
		return s, fmt.Errorf("%s is missing, or is not a list of git's tables", list)
	}
	for _, name := range names {
		if s.Tables[name] = read(name); s.Tables[name] == nil {
			return s, fmt.Errorf("%s names the table %s, which cannot be read here: sync first, or resolve it on another machine", list, name)
		}
	}
	return s, nil
}

// objectFormat returns the hash function. Only tables for SHA-256 need version 2 of the format.
func (s Stack) objectFormat() string {
	for _, table := range s.Tables {
		if len(table) >= 28 && table[4] == 2 && string(table[24:28]) == "s256" {
			return "sha256"
		}
	}
	return "sha1"
}

// A repository is a temporary one with the refs of a stack. After a command has failed, no others run.
type repository struct {
	ctx context.Context
	dir string
	env []string
	err error
}

// open creates a repository in dir, which uses the objects of j.
func (j Join) open(ctx context.Context, dir string, s Stack) *repository {
	env := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "GIT_") })
	r := &repository{ctx: ctx, dir: dir, env: append(env, "GIT_DIR="+dir, "GIT_CONFIG_NOSYSTEM=1", "GIT_CONFIG_GLOBAL="+os.DevNull,
		"GIT_NO_REPLACE_OBJECTS=1", "GIT_COMMITTER_NAME=resonate", "GIT_COMMITTER_EMAIL=resonate@localhost")}
	r.git("init", "-q", "--bare", "--template=", "--ref-format=reftable", "--object-format="+s.objectFormat())
	if r.err != nil {
		r.err = fmt.Errorf("reftable needs git 2.45 or later, in the daemon's PATH or named by its variable GIT: %w", r.err)
		return r
	}
	r.env = append(r.env, "GIT_OBJECT_DIRECTORY="+j.Objects)
	r.err = os.WriteFile(filepath.Join(dir, gitrepo.TableListName), s.List, 0o600)
	if j.Shallow != nil {
		r.err = errors.Join(r.err, os.WriteFile(filepath.Join(dir, "shallow"), j.Shallow, 0o600))
	}
	for name, table := range s.Tables {
		r.err = errors.Join(r.err, os.WriteFile(filepath.Join(dir, gitrepo.TablesName, name), table, 0o600))
	}
	return r
}

// stack returns the refs as they are now.
func (r *repository) stack() (Stack, error) {
	return ReadStack(filepath.Base(gitrepo.TableListName), func(name string) []byte {
		data, _ := os.ReadFile(filepath.Join(r.dir, gitrepo.TablesName, name)) // ReadStack reports it
		return data
	})
}

func (r *repository) git(arguments ...string) string {
	out, ok := r.ask(arguments...)
	if !ok && r.err == nil {
		r.err = fmt.Errorf("git %s has failed", strings.Join(arguments, " "))
	}
	return out
}

// ask is git for a command whose exit code 1 means "no".
func (r *repository) ask(arguments ...string) (output string, yes bool) {
	if r.err != nil {
		return "", false
	}
	cmd := exec.CommandContext(r.ctx, cmp.Or(os.Getenv("GIT"), "git"), arguments...)
	var stderr strings.Builder
	cmd.Env, cmd.Dir, cmd.Stderr = r.env, filepath.Dir(r.dir), &stderr
	out, err := cmd.Output()
	if err != nil && (cmd.ProcessState.ExitCode() != 1 || stderr.Len() > 0) {
		message, _, _ := strings.Cut(stderr.String(), "\n")
		r.err = fmt.Errorf("git %s: %s", arguments[0], cmp.Or(message, err.Error()))
	}
	return strings.TrimSpace(string(out)), err == nil
}

// refs returns the objects of the refs that are not symbolic.
func (r *repository) refs() map[string]string {
	refs := make(map[string]string)
	for line := range strings.Lines(r.git("for-each-ref", "--format=%(refname) %(objectname) %(symref)")) {
		if fields := strings.Split(strings.TrimRight(line, " \n"), " "); len(fields) == 2 {
			refs[fields[0]] = fields[1]
		}
	}
	return refs
}

// head returns the commit of a detached HEAD, or else its branch.
func (r *repository) head() (id, branch string) {
	if branch, ok := r.ask("symbolic-ref", "-q", gitrepo.HeadName); ok {
		return "", branch
	}
	return r.git("rev-parse", gitrepo.HeadName), ""
}

// log returns the entries of a reflog, the newest first: a commit, a space and a message.
func (r *repository) log(ref string) []string {
	out := r.git("log", "-g", "--ignore-missing", "--format=%H %gs", ref, "--")
	return strings.FieldsFunc(out, func(r rune) bool { return r == '\n' })
}

// had reports whether a ref has once named a commit, or is a branch that contains it.
func (r *repository) had(ref, id string) bool {
	if slices.ContainsFunc(r.log(ref), func(entry string) bool { return strings.HasPrefix(entry, id) }) {
		return true
	}
	if !strings.HasPrefix(ref, "refs/heads/") {
		return false
	}
	_, contains := r.ask("merge-base", "--is-ancestor", id, ref)
	return contains
}
