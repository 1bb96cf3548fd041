package sim

import (
	"math/rand/v2"
	"os"
	"path"

	"golang.org/x/sys/unix"
)

// layouts make the files with which a writer begins. All but "mixed" are one project, larger than the burst limit.
var layouts = map[string]func(*shell){
	"mixed": func(sh *shell) {
		sh.fill("notes", 14)
		sh.fill("site", 24)
		sh.age("site", 30)
		sh.gitInit("repo", 10)
		sh.write("data/app.db", sh.databasePages())
	},
	"site": func(sh *shell) {
		sh.fill("notes", 3)
		sh.fill("site", 110)
		sh.age("site", 30)
	},
	"repo": func(sh *shell) { sh.gitInit("repo", 55) },
	"packed": func(sh *shell) {
		sh.gitInit("repo", 110)
		sh.gitGC("repo")
	},
}

// A dirKind is a kind of directory that workflows work on.
type dirKind int

const (
	plainDir dirKind = iota
	repoDir
	databaseDir
	anyDir
)

// layoutDirs has the directories of each layout.
var layoutDirs = map[string]map[dirKind][]string{
	"mixed": {
		plainDir: {"site", "notes", "repo/src"}, repoDir: {"repo"}, databaseDir: {"data"},
		anyDir: {"site", "notes", "repo", "data"},
	},
	"site":   {plainDir: {"site", "site", "notes"}, anyDir: {"site"}},
	"repo":   {plainDir: {"repo/src"}, repoDir: {"repo"}, anyDir: {"repo"}},
	"packed": {plainDir: {"repo/src"}, repoDir: {"repo"}, anyDir: {"repo"}},
}

// A workflow is a piece of ordinary work on a directory.
type workflow struct {
	on         dirKind
	rearranges bool // what it deletes or overwrites stays in the folder, so it is never a burst
	do         func(sh *shell, dir string)
}

var workflows = map[string]workflow{
	"edit":     {do: onOneFile((*shell).edit)},
	"edit-all": {do: onEachFile((*shell).edit)},
	"delete":   {do: onOneFile((*shell).remove)},
	"add":      {do: func(sh *shell, dir string) { sh.write(dir+"/"+sh.word(), sh.word()) }},
	"sed": {do: onEachFile(func(sh *shell, name string) {
		content := sh.read(name)
		if oneIn(5) {
			content += sh.word()
		}
		sh.replace(name, content)
	})},
	"regenerate": {do: onEachFile(func(sh *shell, name string) { sh.write(name, sh.read(name)) })},
	"edit-keeping-dates": {do: onEachFile(func(sh *shell, name string) {
		sh.write(name+".tmp", sh.read(name)+sh.word())
		sh.copyMetadata(name, name+".tmp")
		sh.move(name+".tmp", name)
	})},

	"chmod":      {on: anyDir, do: onEachFile(func(sh *shell, name string) { sh.done(os.Chmod(sh.abs(name), 0o664)) })},
	"chmod-same": {on: anyDir, do: onEachFile(func(sh *shell, name string) { sh.copyMetadata(name, name) })},
	"redate":     {do: func(sh *shell, dir string) { sh.age(dir, 700) }},
	"tag-all": {do: onEachFile(func(sh *shell, name string) {
		sh.done(unix.Lsetxattr(sh.abs(name), tagName, []byte(sh.word()), 0))
	})},
	"link-out": {on: anyDir, do: onEachFile(func(sh *shell, name string) {
		sh.done(os.Link(sh.abs(name), sh.abs("../"+sh.word())))
	})},

	"copy-again": {on: anyDir, do: func(sh *shell, dir string) { sh.copy(sh.copyOut(dir), dir) }},
	"import": {do: func(sh *shell, dir string) {
		sh.fill("../card", 10)
		sh.age("../card", 90)
		sh.copy("../card", dir+"/"+sh.word())
	}},
	"reinstall": {on: anyDir, do: func(sh *shell, dir string) {
		archive := sh.copyOut(dir)
		sh.remove(dir)
		sh.think()
		sh.unpack(archive, dir)
	}},
	"unpack-newer": {do: func(sh *shell, dir string) {
		archive := sh.copyOut(dir)
		onOneFile((*shell).edit)(sh, archive)
		sh.age(archive, 1)
		sh.unpack(archive, dir)
	}},
	"trash-and-back": {on: anyDir, do: func(sh *shell, dir string) {
		sh.move(dir, "../trash")
		sh.think()
		sh.move("../trash", dir)
	}},
	"trash-files-and-back": {do: func(sh *shell, dir string) {
		files := sh.files(dir)
		for _, name := range files {
			sh.move(name, "../bin/"+name)
		}
		sh.think()
		for _, name := range files {
			sh.move("../bin/"+name, name)
		}
	}},
	"delete-all": {on: anyDir, do: (*shell).remove},

	"move-and-copy": {on: anyDir, rearranges: true, do: func(sh *shell, dir string) {
		old := dir + "." + sh.word()
		sh.move(dir, old)
		sh.copy(old, dir)
	}},
	"rename-and-back": {on: anyDir, rearranges: true, do: func(sh *shell, dir string) {
		sh.move(dir, "archive/"+dir)
		sh.think()
		sh.move("archive/"+dir, dir)
	}},
	"rename-all": {rearranges: true, do: onEachFile(func(sh *shell, name string) { sh.move(name, name+"x") })},
	"sort": {rearranges: true, do: onEachFile(func(sh *shell, name string) {
		sh.move(name, path.Dir(name)+"/sorted/"+path.Base(name))
	})},
	"rotate": {do: func(sh *shell, dir string) {
		free := dir + "/" + sh.word()
		for _, name := range sh.files(dir) {
			sh.move(name, free)
			free = name
		}
	}},

	"commit": {on: repoDir, do: inRepository(func(sh *shell, repo string) {
		onOneFile((*shell).edit)(sh, repo+"/src")
		sh.gitCommit(repo)
	})},
	"gc":         {on: repoDir, rearranges: true, do: inRepository((*shell).gitGC)},
	"switch":     {on: repoDir, rearranges: true, do: inRepository((*shell).gitSwitch)},
	"insert":     {on: databaseDir, do: func(sh *shell, dir string) { sh.transact(dir+"/app.db", "-journal") }},
	"insert-wal": {on: databaseDir, do: func(sh *shell, dir string) { sh.transact(dir+"/app.db", "-wal") }},

	"keep": {on: anyDir, do: func(sh *shell, dir string) {
		sh.remove(keptDir + dir)
		sh.copy(dir, keptDir+dir)
	}},
	"copy-back":   {on: anyDir, do: func(sh *shell, dir string) { sh.copy(keptDir+dir, dir) }},
	"unpack-back": {on: anyDir, do: func(sh *shell, dir string) { sh.unpack(keptDir+dir, dir) }},
	"move-back": {on: anyDir, do: func(sh *shell, dir string) {
		if sh.exists(keptDir + dir) {
			sh.remove(dir)
			sh.move(keptDir+dir, dir)
		}
	}},
}

// keptDir has the older versions that the workflow "keep" has made.
const keptDir = "../kept/"

func onEachFile(do func(*shell, string)) func(*shell, string) {
	return func(sh *shell, dir string) {
		for _, name := range sh.files(dir) {
			do(sh, name)
		}
	}
}

func onOneFile(do func(*shell, string)) func(*shell, string) {
	return func(sh *shell, dir string) {
		if files := sh.files(dir); len(files) > 0 {
			do(sh, files[rand.N(len(files))])
		}
	}
}

func inRepository(do func(*shell, string)) func(*shell, string) {
	return func(sh *shell, repo string) {
		if sh.gitBranch(repo) != "" {
			do(sh, repo)
		}
	}
}
