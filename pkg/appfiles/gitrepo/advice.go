package gitrepo

import (
	"path"
	"slices"
	"strings"

	"resonate/pkg/text/quote"
)

// A Divergence is a repository that has conflict copies.
type Divergence struct {
	Dir    string // the git directory, as the user's shell finds it
	Copies []Copy
	// Read returns the content of a file below Dir, or nil.
	Read func(name string) []byte
}

// A Copy is a conflict copy in a repository.
type Copy struct {
	Of   File
	Name string // of the copy itself, below the git directory
}

// A Step is one part of the advice.
type Step struct {
	Text    string
	Command string // for a POSIX shell, or ""
}

// Advice returns the steps that join the two sides. They work on any of the machines, and keep all commits and all
// files in the work tree.
func (d Divergence) Advice() []Step {
	if slices.ContainsFunc(d.Copies, func(c Copy) bool { return c.Of.Role == TableList }) {
		return d.tableAdvice()
	}
	_, branch := ParseRef(d.Read(HeadName))
	merge, rest := d.partition(branch)
	steps := d.resets(len(merge) > 0)
	steps = append(steps, d.stashes()...)
	for _, c := range merge {
		name := quote.POSIXWord(strings.TrimPrefix(c.Name, branches))
		steps = append(steps, Step{mergeText(strings.TrimPrefix(branch, branches)), d.merge(name)})
	}
	if len(rest) == 0 {
		return steps
	}
	text := "Remove the conflict copies."
	for _, c := range rest {
		switch {
		case c.Of.Role == Other:
			steps = append(steps, d.compare(c))
		case c.Of.Role == Ref && c.Of.Name != StashName, c.Of.Role == PackedRefs, c.Of.Role == Head:
			text = "Remove the conflict copies. A branch, tag or detached HEAD that both sides have moved stays as " +
				"NAME-MACHINE: merge or delete it with git."
		}
	}
	return append(steps, d.resolve(text))
}

func (d Divergence) compare(c Copy) Step {
	return Step{
		"Compare the two versions of " + c.Of.Name + ". The copy stays beside it, under a plain name.",
		"resonate conflicts diff " + quote.POSIXPath(d.Dir+"/"+c.Name),
	}
}

func (d Divergence) resolve(text string) Step {
	return Step{text, "resonate conflicts resolve " + quote.POSIXPath(d.Dir) + " -keep both"}
}

func mergeText(into string) string {
	return "Merge the other side's commits into " + into + ". Uncommitted changes stay " +
		"in the files. If git reports conflicts, resolve them and commit: until then git keeps those changes aside."
}

// merge returns the command that merges a branch, and deletes it. branch is a word for the shell.
func (d Divergence) merge(branch string) string {
	return d.git("add -u", stageFilesOf(branch), "merge --autostash --no-edit "+branch, "reset -q", "branch -d "+branch)
}

// stageFilesOf returns the arguments that stage the files which a branch has added or changed. Untracked, they would be
// in the way of its merge. No other untracked file may be added: resonate may ignore it, but would sync its object.
func stageFilesOf(branch string) string {
	return "diff -z --name-only --no-renames --diff-filter=d HEAD..." + branch +
		" | git update-index -z --add --remove --stdin"
}

const branches = "refs/heads/"

// partition returns the copies of the checked-out branch, and the copies that are left when git has deleted those.
func (d Divergence) partition(branch string) (merge, rest []Copy) {
	mergeable := !d.isBare() && strings.HasPrefix(branch, branches) && !strings.HasPrefix(branch, branches+"-")
	for _, c := range d.Copies {
		if mergeable && c.Of.Name == branch {
			merge = append(merge, c)
		}
	}
	return merge, slices.DeleteFunc(slices.Clone(d.Copies), func(c Copy) bool {
		return slices.ContainsFunc(merge, func(m Copy) bool { return c.Name == m.Name || c.Name == LogName(m.Name) })
	})
}

// resets returns the steps for the work trees whose index may be of another side than their HEAD.
func (d Divergence) resets(branchMoved bool) (steps []Step) {
	const text = "The index may be that of the other side, and the next commit would then undo changes. Reset it. " +
		"This unstages changes, and leaves the files as they are."
	var trees []string
	if branchMoved {
		trees = append(trees, "")
	}
	for _, c := range d.Copies {
		bothUsedHead := c.Of.Role == Head || c.Of.Role == TableList || c.Of.Name == LogName(HeadName)
		if c.Of.Role == Index || bothUsedHead && (c.Of.WorkTree != "" || !d.isBare()) {
			trees = append(trees, c.Of.WorkTree)
		}
	}
	slices.Sort(trees)
	for _, tree := range slices.Compact(trees) {
		command := d.git("reset -q")
		if tree != "" { // only its git directory is known to be on this machine
			command = "git -C " + quote.POSIXPath(d.Dir+"/"+tree) + " reset -q"
		}
		steps = append(steps, Step{text, command})
	}
	return steps
}

// stashes returns the step that adds the stashes in conflict copies to the list.
func (d Divergence) stashes() []Step {
	listed := parseLog(d.Read(LogName(StashName)))
	var missing []string
	for _, c := range d.Copies {
		if c.Of.Name == LogName(StashName) {
			missing = append(missing, parseLog(d.Read(c.Name))...)
		}
	}
	if missing = slices.DeleteFunc(missing, func(id string) bool { return slices.Contains(listed, id) }); len(missing) == 0 {
		return nil
	}
	// The ref and its log may be of different sides, and git logs nothing if the ref has the value already.
	if top, _ := ParseRef(d.Read(StashName)); top == missing[0] && len(listed) > 0 {
		missing = slices.Insert(missing, 0, listed[len(listed)-1])
	}
	var commands []string
	for _, id := range missing {
		commands = append(commands, "stash store -m 'from a conflict' "+id)
	}
	return []Step{{"Add the other side's stashes to the list.", d.git(commands...)}}
}

// isBare reports whether the repository has no work tree of its own.
func (d Divergence) isBare() bool { return CoreFlag(d.Read("config"), "bare") }

// git returns a command line that runs git with each of the arguments in turn, until one fails.
func (d Divergence) git(arguments ...string) string {
	dir := d.Dir // a submodule's configuration names its work tree
	if path.Base(dir) == ".git" {
		dir = path.Dir(dir)
	}
	if len(arguments) == 1 {
		return "git -C " + quote.POSIXPath(dir) + " " + arguments[0]
	}
	return "(cd " + quote.POSIXPath(dir) + " && git " + strings.Join(arguments, " && git ") + ")"
}
