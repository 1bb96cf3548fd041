package sim

import (
	"crypto/sha1"
	"encoding/binary"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"
)

// This file imitates git and SQLite: they change the same names in the same order. Objects and pages are made up.

// A gitTree has the content of each file of a commit.
type gitTree map[string]string

func (t gitTree) names() []string { return slices.Sorted(maps.Keys(t)) }

func blobID(content string) [sha1.Size]byte {
	return sha1.Sum(fmt.Appendf(nil, "blob %d\x00%s", len(content), content))
}

// gitInit makes a repository whose branches "main" and "topic" differ in all files of its directory src.
func (sh *shell) gitInit(repo string, files int) {
	sh.write(repo+"/.git/config", "[core]\n")
	for _, branch := range []string{"topic", "main"} {
		sh.replace(repo+"/.git/HEAD", "ref: refs/heads/"+branch+"\n")
		sh.fill(repo+"/src", files)
		sh.gitCommit(repo)
	}
}

// gitBranch returns the ref that is checked out, or "" if there is no repository.
func (sh *shell) gitBranch(repo string) string {
	return strings.TrimSpace(strings.TrimPrefix(sh.read(repo+"/.git/HEAD"), "ref: "))
}

func (sh *shell) gitTip(repo, ref string) string {
	if loose := sh.read(repo + "/.git/" + ref); loose != "" {
		return strings.TrimSpace(loose)
	}
	for line := range strings.Lines(sh.read(repo + "/.git/packed-refs")) {
		if id, ok := strings.CutSuffix(line, " "+ref+"\n"); ok {
			return id
		}
	}
	return strings.Repeat("0", 2*sha1.Size)
}

func (sh *shell) gitStore(repo, content string) (id string) {
	id = fmt.Sprintf("%x", blobID(content))
	if name := path.Join(repo, ".git/objects", id[:2], id[2:]); !sh.exists(name) {
		temp := path.Dir(name) + "/tmp_obj_" + sh.word()
		sh.write(temp, "object "+content)
		sh.done(os.Link(sh.abs(temp), sh.abs(name)))
		sh.remove(temp)
	}
	return id
}

func (sh *shell) gitLog(repo, ref, from, to, message string) {
	log := repo + "/.git/logs/" + ref
	sh.write(log, fmt.Sprintf("%s%s %s user <user@example.net> %d +0000\t%s\n", sh.read(log), from, to, time.Now().Unix(), message))
}

// gitStage writes an index of version 2.
func (sh *shell) gitStage(repo string, tree gitTree) {
	index := binary.BigEndian.AppendUint32([]byte("DIRC\x00\x00\x00\x02"), uint32(len(tree)))
	for _, name := range tree.names() {
		entry := struct {
			Changed, Modified   [2]uint32
			Device, Inode, Mode uint32
			User, Group, Size   uint32
			ID                  [sha1.Size]byte
			NameLength          uint16
		}{Mode: 0o100644, Size: uint32(len(tree[name])), ID: blobID(tree[name]), NameLength: uint16(len(name))}
		var st syscall.Stat_t
		if file := repo + "/" + name; sh.read(file) == tree[name] && syscall.Lstat(sh.abs(file), &st) == nil {
			entry.Changed = [2]uint32{uint32(st.Ctim.Sec), uint32(st.Ctim.Nsec)}
			entry.Modified = [2]uint32{uint32(st.Mtim.Sec), uint32(st.Mtim.Nsec)}
		}
		index, _ = binary.Append(index, binary.BigEndian, entry) // its size is fixed
		index = append(index, name+strings.Repeat("\x00", 8-(binary.Size(entry)+len(name))%8)...)
	}
	sum := sha1.Sum(index)
	sh.replace(repo+"/.git/index", string(index)+string(sum[:]))
}

// gitCommit commits all that has changed in src.
func (sh *shell) gitCommit(repo string) {
	ref, tree := sh.gitBranch(repo), make(gitTree)
	parent := sh.gitTip(repo, ref)
	for _, file := range sh.files(repo + "/src") {
		name := strings.TrimPrefix(file, repo+"/")
		tree[name] = sh.read(file)
		if tree[name] != sh.commits[parent][name] {
			sh.gitStore(repo, tree[name])
		}
	}
	sh.gitStage(repo, tree)
	sh.write(repo+"/.git/COMMIT_EDITMSG", sh.word())
	id := sh.gitStore(repo, "commit "+sh.word())
	sh.commits[id] = tree
	sh.gitLog(repo, "HEAD", parent, id, "commit: work")
	sh.gitLog(repo, ref, parent, id, "commit: work")
	sh.replace(repo+"/.git/"+ref, id+"\n")
}

// gitCommitWithEditor is "git commit -a", which holds the lock of the index while the user writes the message.
func (sh *shell) gitCommitWithEditor(repo string, typing time.Duration) {
	sh.write(repo+"/.git/index.lock", sh.read(repo+"/.git/index"))
	sh.pause(typing)
	sh.gitCommit(repo)
}

// gitSwitch checks out the other branch.
func (sh *shell) gitSwitch(repo string) {
	from, to := sh.gitBranch(repo), "refs/heads/main"
	if from == to {
		to = "refs/heads/topic"
	}
	oldID, nextID := sh.gitTip(repo, from), sh.gitTip(repo, to)
	old, next := sh.commits[oldID], sh.commits[nextID]
	sh.write(repo+"/.git/index.lock", "")
	for _, name := range old.names() {
		if next[name] == "" {
			sh.remove(repo + "/" + name)
		}
	}
	for _, name := range next.names() {
		if next[name] != old[name] {
			sh.remove(repo + "/" + name)
			sh.write(repo+"/"+name, next[name])
		}
	}
	sh.gitStage(repo, next)
	sh.gitLog(repo, "HEAD", oldID, nextID, "checkout: moving from "+path.Base(from)+" to "+path.Base(to))
	sh.replace(repo+"/.git/HEAD", "ref: "+to+"\n")
}

// gitGC packs the refs, rewrites the reflogs, and replaces all objects by one pack.
func (sh *shell) gitGC(repo string) {
	git, packed := repo+"/.git/", "# pack-refs with: peeled fully-peeled sorted \n"
	for _, ref := range []string{"refs/heads/main", "refs/heads/topic"} {
		packed += sh.gitTip(repo, ref) + " " + ref + "\n"
	}
	sh.replace(git+"packed-refs", packed)
	for _, ref := range sh.files(git + "refs") {
		sh.remove(ref)
	}
	for _, log := range sh.files(git + "logs") {
		sh.replace(log, sh.read(log))
	}
	old, word := sh.files(git+"objects"), sh.word()
	for _, suffix := range []string{"pack", "idx"} {
		temp := git + "objects/pack/tmp_" + suffix + "_" + word
		sh.write(temp, suffix+word+paddings["long"])
		sh.move(temp, fmt.Sprintf("%sobjects/pack/pack-%x.%s", git, blobID(word), suffix))
	}
	for _, name := range old {
		sh.remove(name)
		_ = os.Remove(sh.abs(path.Dir(name))) // else it is not empty yet
	}
}

// databasePages returns a new content for a database.
func (sh *shell) databasePages() string {
	return fmt.Sprintf("%-8192s", "SQLite format 3\x00\x10\x00"+sh.word())
}

// transact opens a database, and commits once. The suffix is that of its journal: "-journal" or "-wal".
func (sh *shell) transact(database, suffix string) {
	f, err := os.OpenFile(sh.abs(database), os.O_RDWR, 0)
	if err != nil {
		sh.done(err)
		return
	}
	defer f.Close()
	sh.write(database+suffix, fmt.Sprintf("%-4152s", sh.word()))
	sh.think()
	_, err = f.WriteString(sh.databasePages())
	sh.done(err)
	sh.pause(upTo(20 * time.Millisecond))
	sh.remove(database + suffix)
}
