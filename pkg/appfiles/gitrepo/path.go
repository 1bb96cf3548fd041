// Package gitrepo has all that resonate knows about git: what the files of a repository are for, how to read the index,
// the packed refs and the reflogs, and which commands join a repository that was changed on two machines. It is pure,
// and treats all content as untrusted.
package gitrepo

import (
	"slices"
	"strings"
)

// A Role says what git uses a file for.
type Role uint8

// The roles.
const (
	Other      Role = iota // a file that users edit, such as config or a hook, or one that is not known
	Index                  // the staged files, and a cache of their inodes and times
	Head                   // the name of the checked-out branch, or a commit
	Ref                    // a branch, a tag or the stash, as a loose ref. It hides the same name in PackedRefs
	RemoteRef              // a loose ref that the next fetch sets again
	PackedRefs             // many refs in one file
	Log                    // a reflog
	Object                 // a loose object or a part of a pack. Its name determines what it holds
	State                  // of a command, such as a commit message or a rebase
	Cache                  // git writes it again when it needs it
	Table                  // refs and reflogs in the reftable format. It never changes
	TableList              // the tables that are in use
)

// A File is a path in a repository's git directory.
type File struct {
	Dir      string // the git directory: .git, NAME.git, or that of a submodule
	WorkTree string // "worktrees/ID" if the file belongs to a linked work tree
	Name     string // below Dir and WorkTree
	Role     Role
}

// Locate returns what a path is to git, judging by the path alone. ok is false unless it is below a git directory.
func Locate(path string) (f File, ok bool) {
	if !strings.Contains(path, ".git/") {
		return f, false
	}
	parts := strings.Split(path, "/")
	dirs := parts[:len(parts)-1]
	top := slices.Index(dirs, ".git")
	if top < 0 {
		top = slices.IndexFunc(dirs, func(name string) bool { return strings.HasSuffix(name, ".git") })
	}
	rest := parts[top+1:]
	for {
		f.WorkTree = ""
		if len(rest) > 2 && rest[0] == "worktrees" {
			f.WorkTree, rest = "worktrees/"+rest[1], rest[2:]
		}
		if len(rest) < 3 || rest[0] != "modules" {
			break
		}
		// A submodule's name may have slashes. It ends before a directory of git's, or before the file.
		for rest = rest[2:]; len(rest) > 1 && !slices.Contains(subdirs, rest[0]); {
			rest = rest[1:]
		}
		top = len(parts) - len(rest) - 1
	}
	f.Dir, f.Name = strings.Join(parts[:top+1], "/"), strings.Join(rest, "/")
	f.Role = roleOf(f.Name)
	return f, true
}

// subdirs are the directories in a git directory.
var subdirs = []string{
	"hooks", "info", "lfs", "logs", "modules", "objects", "rebase-apply", "rebase-merge", "refs", "reftable", "rr-cache",
	"sequencer", "worktrees",
}

var rolesByName = map[string]Role{
	"index": Index, "HEAD": Head, "packed-refs": PackedRefs, "logs/HEAD": Log, TableListName: TableList,
	"COMMIT_EDITMSG": State, "MERGE_HEAD": State, "MERGE_MODE": State, "MERGE_MSG": State, "SQUASH_MSG": State,
	"CHERRY_PICK_HEAD": State, "REVERT_HEAD": State, "REBASE_HEAD": State, "AUTO_MERGE": State, "ORIG_HEAD": State,
	"FETCH_HEAD": Cache, "gc.log": Cache, "gc.pid": Cache, "info/refs": Cache, "objects/info/packs": Cache,
	"objects/info/commit-graph": Cache, "objects/pack/multi-pack-index": Cache,
}

// rolesByPrefix is searched in order.
var rolesByPrefix = []struct {
	prefix string
	role   Role
}{
	{"refs/remotes/", RemoteRef}, {"refs/prefetch/", RemoteRef}, {"refs/", Ref},
	{"logs/refs/remotes/", Cache}, {"logs/refs/", Log},
	{"objects/pack/pack-", Object}, {"objects/info/commit-graphs/", Cache},
	{"rebase-merge/", State}, {"rebase-apply/", State}, {"sequencer/", State},
}

func roleOf(name string) Role {
	if strings.HasSuffix(name, ".lock") {
		return State
	}
	if role, ok := rolesByName[name]; ok {
		return role
	}
	for _, r := range rolesByPrefix {
		if strings.HasPrefix(name, r.prefix) {
			return r.role
		}
	}
	if table, ok := strings.CutPrefix(name, TablesName+"/"); ok && isTableName(table) {
		return Table
	}
	if id, ok := strings.CutPrefix(name, "objects/"); ok && isID(strings.Replace(id, "/", "", 1)) {
		return Object
	}
	return Other
}

// isID reports whether text is an object's ID, by SHA-1 or SHA-256.
func isID(text string) bool {
	return (len(text) == 40 || len(text) == 64) && strings.Trim(text, "0123456789abcdef") == ""
}

// RoleOf returns the role of a path, which is Other outside a git directory.
func RoleOf(path string) Role {
	f, _ := Locate(path)
	return f.Role
}

// IsLock reports whether a path is the lock of one of git's own files. It keeps git from changing that file.
func IsLock(path string) bool {
	locked, ok := strings.CutSuffix(path, ".lock")
	if !ok {
		return false
	}
	f, _ := Locate(locked)
	return f.Role != Other || f.MayNameData() || f.Name == "config" || f.Name == "objects/maintenance"
}

// Replaceable reports whether of two versions of such a file either will do.
func (r Role) Replaceable() bool { return r == Object || r == Cache || r == RemoteRef }

// Mergeable reports whether a merge by lines gives a valid file. It does for a reflog: two sides that both add entries
// always touch the same lines, so a merge only combines new entries with the expiry of old ones.
func (r Role) Mergeable() bool { return r == Other || r == Log }

// NamesObjects reports whether such a file keeps objects from being pruned.
func (r Role) NamesObjects() bool {
	return r == Index || r == Head || r == Ref || r == RemoteRef || r == PackedRefs || r == TableList
}

// Essential reports whether a commit may be unreadable without the file.
func (f File) Essential() bool {
	if f.WorkTree != "" {
		return f.Role == Object
	}
	return slices.Contains([]Role{Object, Head, PackedRefs, Table, TableList}, f.Role) || f.Name == "config" || f.Name == refsStubName
}

// IsData reports whether other files name this one, which never changes: an object, a pack, a table, a file of git-lfs,
// or a shared index.
func (f File) IsData() bool {
	return f.Role == Object || f.Role == Table || strings.HasPrefix(f.Name, "lfs/objects/") || strings.HasPrefix(f.Name, "sharedindex.")
}

// MayNameData reports whether git may look for data that the file names. All files of a linked work tree count, so
// that their deletions arrive together.
func (f File) MayNameData() bool {
	if f.Role == Other {
		return f.Name == "shallow" || strings.HasPrefix(f.Name, TablesName+"/") || f.WorkTree != ""
	}
	return f.Role != Object && f.Role != Table && !strings.HasSuffix(f.Name, ".lock")
}

// DefinesWorkTree reports whether a linked work tree has the file for as long as it exists.
func (f File) DefinesWorkTree() bool {
	names := []string{BackLinkName, "commondir", HeadName, IndexName, LogName(HeadName), TableListName}
	return f.WorkTree != "" && slices.Contains(names, f.Name)
}

// DirName is the git directory of a work tree, or a file that says where that is.
const DirName = ".git"

// Names of files in a git directory.
const (
	BackLinkName   = "gitdir" // of a linked work tree: the path of its DirName
	HeadName       = "HEAD"
	PackedRefsName = "packed-refs"
	RefsName       = "refs"
	StashName      = "refs/stash"
)

// LogName returns the name of a ref's reflog.
func LogName(ref string) string { return "logs/" + ref }

// RootNames are the files and directories of a git directory in which NamesObjects can be true.
var RootNames = []string{"index", HeadName, PackedRefsName, RefsName, TablesName, "worktrees"}
