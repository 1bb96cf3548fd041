//go:build unix

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// dayWorkloads holds the scenes of everyday work: see day.go.
var dayWorkloads = []workload{
	everyday("trickle", 0, (*day).trickle),
	everyday("modules", 0, (*day).modules),
	everyday("maildir", 0, (*day).maildir),
	everyday("dirs", 0, (*day).dirs),
	everyday("everything", 0, (*day).everything),
	everyday("refactor", 0, (*day).refactor),
	everyday("git", 0, (*day).git),
	everyday("log", 0, (*day).log),
	everyday("rotate", 0, (*day).rotate),
	everyday("autosave", 0, (*day).autosave),
	everyday("sqlite", 0, (*day).sqlite),
	everyday("large", 0, (*day).large),
	everyday("mount", 0, (*day).mount),
	everyday("commands", 0, (*day).commands),
	everyday("small", 100, (*day).small),
	everyday("memory", 0, (*day).memory),
	everyday("returns", 0, (*day).returns),
}

// trickle makes and renames 200 files a second, as a package manager or a mail client does.
func (d *day) trickle() {
	const every = 5 * time.Millisecond
	name := func(i int) string { return d.at("t/%d/%d", i/10, i) }
	d.begin()
	d.step("trickle-new", d.repeat(d.many(1000), every, func(i int) { d.add(name(i), 3000) }))
	d.step("trickle-renamed", d.repeat(d.many(1000), every, func(i int) { d.rename(name(i), name(i)+".old") }))
}

// modules copies the packages that npm comes with, and links to each.
func (d *day) modules() {
	npm, err := exec.LookPath("npm")
	if err != nil {
		d.leaveOut("day-modules", "npm is not on the PATH")
		return
	}
	d.begin()
	d.step("modules", d.script(`cp -r "$(dirname "$(realpath %q)")/../node_modules" a/m; cd a/m; mkdir -p .bin
		for p in *; do ln -sf "../$p/package.json" ".bin/$p"; done`, npm))
}

func (d *day) maildir() {
	d.sh("mkdir a/tmp a/new a/cur")
	d.begin()
	d.step("mail-delivered", d.repeat(d.many(5000), 0, func(i int) {
		d.add(d.at("tmp/%d", i), 0)
		d.rename(d.at("tmp/%d", i), d.at("new/%d", i))
	}))
	d.step("mail-read", d.repeat(d.many(5000), 0, func(i int) { d.rename(d.at("new/%d", i), d.at("cur/%d:2,S", i)) }))()
}

// dirs makes directories, of which every other one has a file.
func (d *day) dirs() {
	d.begin()
	d.step("dirs", d.repeat(d.many(10_000), 0, func(i int) {
		d.do(func() error { return os.MkdirAll(d.at("%d/%d", i/50, i), 0o755) })
		if i%2 == 1 {
			d.add(d.at("%d/%d/f", i/50, i), 200)
		}
	}))
}

func (d *day) everything() {
	d.tree(d.at("t"), d.many(10_000))
	d.begin()
	d.step("chmod", d.script("chmod -R g+w a/t"))()
	d.step("touch", d.script("find a/t -type f -exec touch {} +"))
	d.step("copy", d.script("cp -r a/t a/u"))()
}

// refactor replaces each file of a project by one that differs in its first line.
func (d *day) refactor() {
	d.tree(d.at("t"), d.many(3000))
	d.begin()
	d.step("refactor", d.script("find a/t -type f -exec sed -i 1s/^/renamed/ {} +"))()
}

const commitAll = "git init -qb main; git config gc.auto 0; git add .; git commit -qm next"

func (d *day) git() {
	d.tree(d.at("g"), d.many(5000))
	d.sh(`cd a/g; %s; git gc -q; git checkout -qb far
		git ls-files | awk 'NR %% 3 == 1' | xargs sed -i '$a edited'; git commit -qam next`, commitAll)
	d.begin()
	d.step("git-checkout", d.script("git -C a/g checkout -q main"))
	d.step("git-gc", d.script("git -C a/g gc -q"))()
}

// log opens and closes a file of 2 MB for each line, ten times a second.
func (d *day) log() {
	d.add(d.at("log"), d.many(2e6))
	d.begin()
	d.stepOfFile("log", d.repeat(100, time.Second/10, func(int) { d.add(d.at("log"), 100) }))
}

// rotate gives each of a server's logs the next number, compresses the second, and drops the last, as logrotate does.
func (d *day) rotate() {
	for i := range d.many(30) {
		d.add(d.at("%d.log", i), 1e6)
		d.add(d.at("%d.log.1", i), 1e6)
		for n := 2; n <= 5; n++ {
			d.add(d.at("%d.log.%d.gz", i, n), 3e5)
		}
	}
	d.begin()
	d.step("rotate", d.script(`for f in a/*.log; do rm $f.5.gz; for n in 4 3 2; do mv $f.$n.gz $f.$((n+1)).gz; done
		mv $f.1 $f.2; gzip $f.2; mv $f $f.1; : >$f; done`))()
}

// autosave replaces a document of 3 MB twice a second, by way of a temporary file.
func (d *day) autosave() {
	document := d.text(3e6)
	save := func(int) {
		copy(document[d.random.IntN(len(document)):], d.text(1))
		d.do(func() error { return replace(d.at("autosave"), document) })
	}
	save(0)
	d.begin()
	d.stepOfFile("autosave", d.repeat(20, time.Second/2, save))
}

// sqlite commits once a second to a database of 5 MB, which stays open.
func (d *day) sqlite() {
	d.sh(`sqlite3 a/sqlite 'create table t(v); insert into t select hex(randomblob(450)) from generate_series(1, %d)'`, d.many(5000))
	d.begin()
	d.stepOfFile("sqlite", d.script(`for i in $(seq 10); do
		echo "update t set v = hex(randomblob(450)) where rowid = $i * 1999 %% %d;"; sleep 1; done | sqlite3 a/sqlite`, d.many(5000)))
}

func (d *day) large() {
	pages := d.many(1 << 18)
	d.do(func() error { return makeLarge(d.at("image"), int64(pages)<<12) })
	d.begin()
	scatter := func() {
		d.do(func() error {
			f, err := os.OpenFile(d.at("image"), os.O_WRONLY, 0)
			for i := 0; err == nil && i < d.many(200); i++ {
				_, err = f.WriteAt(d.text(1 << 12)[:1<<12], int64(d.random.IntN(pages))<<12)
			}
			f.Close()
			return err
		})
	}
	d.step("image-first-edit", scatter)
	d.step("image-next-edit", scatter)()
	d.sh("mkdir photos; for i in $(seq %d); do head -c 4M /dev/urandom >photos/$i.jpg; done", d.many(100))
	d.step("photos", d.script("cp -r photos a; rm -r photos"))
}

// mount counts a program and the daemon of the mount, without its peer. The floor is a plain directory.
func (d *day) mount() {
	d.tree(filepath.Join(d.p.root, "g"), d.many(5000))
	d.sh("cd g; %s; git gc -q; cd ..; tar cf g.tar g; rm -rf g; mkdir m plain", commitAll)
	d.sh("head -c %dM /dev/urandom >noise", d.many(200))
	d.do(func() error { return startDaemons(d.p, "-mount", filepath.Join(d.p.root, "m")) })
	d.awaitSync()
	d.idle()
	for _, c := range [][2]string{
		{"tar", "tar xf ../g.tar"}, {"git-status", "git -C g status"}, {"write", "dd if=../noise of=f bs=128k"}, {"rm", "rm -rf g"},
	} {
		before, _ := readStat(d.daemon(near))
		program := d.sh("cd m; %s", c[1])
		d.idle()
		after, _ := readStat(d.daemon(near))
		d.row("mount-"+c[0], "CPU s", (program + after.cpu - before.cpu).Seconds(), d.sh("cd plain; %s", c[1]).Seconds())
	}
}

// commands counts a command and both daemons. The floor is the nearest standard command.
func (d *day) commands() {
	d.tree(d.at("t"), max(d.many(10_000), 200))
	d.join()
	d.measure(d.script("cp -r a/t/1 saved; rm -r a/t/1"))
	program, _ := filepath.Abs(d.p.resonate) // if it fails, so do the commands
	const walk = "find a/t -printf %s >/dev/null"
	for _, c := range [][3]string{
		{"status", "", "env true"}, {"wait", "", walk}, {"check", "", walk}, {"sync", "-dry-run", walk},
		{"restore", "t/1", "cp -r saved again"},
	} {
		var command time.Duration
		daemons := d.measure(func() { command = d.sh("cd a; %q %s %s", program, c[0], c[1]) })
		d.row(c[0], "CPU s", daemons.cpu+command.Seconds(), d.sh("%s", c[2]).Seconds())
	}
}

// small is a first sync over a slow line.
func (d *day) small() {
	d.do(func() error { return makeJSON(d.p.a, d.many(50_000)) })
	d.step("small", d.join, "-z")()
}

// memory copies the sources of Go into the folder. The floor is the peak of rsync's sender.
func (d *day) memory() {
	d.measure(d.join)
	idle := statusMiB(d.daemon(near), "VmRSS")
	c := &catchUp{series: d.series, p: d.p, top: "src"}
	d.measure(func() { d.do(func() error { return c.plant(d.ctx) }) })
	_, floor := d.rsync()
	d.row("memory-idle", "MiB", idle, floor)
	d.row("memory-peak", "MiB", max(statusMiB(d.daemon(near), "VmHWM"), statusMiB(d.daemon(distant), "VmHWM")), floor)
}

// returns has a machine come back after a third of the sources of Go was edited, and then deleted.
func (d *day) returns() {
	c := &catchUp{series: d.series, p: d.p, top: "src"}
	d.do(func() error { return c.plant(d.ctx) })
	d.begin()
	for _, a := range []absence{{"returns-edited", distant, c.editThird}, {"returns-deleted", distant, c.deleteThird}} {
		d.do(func() error { return d.p.procs.stopSide(a.side) })
		d.do(func() error { _, err := a.change(); return err })
		d.idle()
		d.step(a.title, func() {
			d.do(func() error { return startDaemon(d.p, a.side) })
			d.awaitSync()
		})()
	}
}
