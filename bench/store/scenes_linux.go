package main

import (
	"fmt"
	"os"
	"syscall"

	"resonate/pkg/timers"
)

// sources uploads a tree with each tool, and downloads it to a new machine. The times include the first scan.
func sources(l *lab) {
	fmt.Printf("sources: %s\n", *source)
	l.fail(os.CopyFS(l.folder("a"), os.DirFS(*source)))
	password := l.run(l.command("a", *rclone, "obscure", "benchmark"))
	rcloneSync := func(from, to string) func() {
		cmd := l.command("a", *rclone, "sync", "--create-empty-src-dirs", "--fast-list", from, to)
		cmd.Env = append(cmd.Env, "RCLONE_CONFIG_CRYPT_PASSWORD="+password)
		return func() { l.run(cmd) }
	}
	measure := func(what string, step func()) {
		syscall.Sync() // or resonate's flushes would pay for the step before
		l.measure(what, step)
	}
	measure("rclone, upload", rcloneSync(l.folder("a"), "crypt:"))
	measure("rclone, download", rcloneSync("crypt:", l.folder("rclone")))
	measure("resonate, upload", func() { l.create("a", "store") })
	measure("resonate, download", func() { l.join("b", "store") })
	l.same("a", "rclone")
	l.same("a", "b")
}

// edit changes one of many files under a daemon, and then leaves that alone.
func edit(l *lab) {
	fmt.Printf("edit: %d files\n", *files)
	l.fill("a", *files, 200)
	l.measure("upload", func() { l.create("a", "store") })
	defer l.daemon("a")()
	l.resonate("a", "wait", "-timeout", "10m")
	l.measure("one edit", func() {
		l.write("a", "0/0", 200)
		l.resonate("a", "wait")
	})
	l.measure("at rest", func() { l.fail(timers.Sleep(l.ctx, *rest)) })
}

// large measures the memory for one large file.
func large(l *lab) {
	fmt.Printf("large: one file of %d MiB\n", *largeMiB)
	l.write("a", "large", *largeMiB<<20)
	l.measure("upload", func() { l.create("a", "store") })
	writer := l.peak
	l.measure("download", func() { l.join("b", "store") })
	reader := l.peak
	if l.same("a", "b"); l.err == nil {
		fmt.Printf("  peak resident memory: %d MiB for the upload, %d MiB for the download\n", writer>>20, reader>>20)
	}
}

// rewrites replaces all files ten times, and compares the size of the store with that of a fresh one.
func rewrites(l *lab) {
	const times, size = 10, 16 << 10
	fmt.Printf("rewrites: %d files, %d times, with a second machine\n", *rewrite, times)
	l.fill("a", *rewrite, size)
	l.create("a", "store", "-history-size", "1MiB") // by default all versions would stay
	fresh := l.size("a")
	l.join("b", "store")
	for range times {
		l.fill("a", *rewrite, size)
		l.resonate("a", "sync")
		l.resonate("b", "sync")
	}
	before := l.size("a")
	l.resonate("a", "store", "check") // each also does the daily collection
	l.resonate("b", "store", "check")
	after := l.size("a")
	if l.same("a", "b"); l.err == nil {
		fmt.Printf("  fresh %d KiB; before the collection %d KiB; after it %d KiB, or %.2f times the fresh size\n",
			fresh>>10, before>>10, after>>10, float64(after)/float64(fresh))
	}
}
