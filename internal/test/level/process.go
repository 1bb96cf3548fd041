package level

import (
	"flag"
	"os"
	"runtime"
	"strconv"
)

// Parallel lets at least n tests of the package run at once, unless -parallel is given. TestMain calls it in packages
// whose tests spend most of their time waiting.
func Parallel(n int) {
	flag.Parse()
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "test.parallel" })
	if !given && runtime.GOMAXPROCS(0) < n {
		_ = flag.Set("test.parallel", strconv.Itoa(n)) // the flag exists, and takes any positive number
	}
}

// InMemory puts the temporary directories of the package's tests on tmpfs, unless TMPDIR is set or there is too little
// room. TestMain calls it in packages whose nodes sync their file system: on a disk they would wait for the writes of
// all other programs. CI sets TMPDIR for the end-to-end tests and the searches, so that a real disk is tested too.
func InMemory() {
	const dir, room = "/dev/shm", 2 << 30
	if os.Getenv("TMPDIR") == "" && tmpfsSpace(dir) >= room {
		os.Setenv("TMPDIR", dir)
	}
}
