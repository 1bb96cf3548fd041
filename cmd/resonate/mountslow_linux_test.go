package main

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"resonate/internal/test/level"
)

// TestMountOpensTheNewestVersion has a job write its results and then a file "done", on a line that takes seconds for
// them. A job on the other machine waits for "done".
func TestMountOpensTheNewestVersion(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c, a, b := mountedPair(t, "-max-send", "1MB")
	a.mustPrint("", "echo old | tee edited replaced deleted >/dev/null")
	c.mustAgree()
	reader := b.shell(t)
	reader.must("", "cat edited replaced deleted >/dev/null; ! ls new out 2>/dev/null") // now the kernel has all of them cached
	source := filepath.Join(t.TempDir(), "source")
	a.mustPrint("", fmt.Sprintf(`s=%s; mkdir $s; cd $s; mkdir out; for f in edited replaced new out/large; do head -c 1000000 /dev/urandom >$f; done
		for i in $(seq 50); do echo $i >out/$i; done; cd - >/dev/null
		cat $s/edited >edited; cp $s/replaced temp; mv temp replaced; rm deleted; cp -r $s/new $s/out .; touch done`, source))
	reader.must("", "until [ -e done ]; do sleep 0.01; done")
	reader.must("done edited new out replaced", "echo *")
	reader.must("1000000 1000000 1000000", "echo $(stat -c %s edited new replaced)")
	reader.must("", "cp replaced "+filepath.Join(t.TempDir(), "copy")) // it compares the inode before and after the open
	reader.must("", "diff -r -x done . "+source)
}

// TestMountWaitsWhileBytesFlow has a transfer under a lock take longer than any time-out.
func TestMountWaitsWhileBytesFlow(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	t.Run("fsync", func(t *testing.T) { waitWhileBytesFlow(t, true) })
	t.Run("hand-over", func(t *testing.T) { waitWhileBytesFlow(t, false) })
}

func waitWhileBytesFlow(t *testing.T, syncs bool) {
	t.Parallel()
	c, a, b := mountedPair(t, "-max-send", "200KB")
	a.mustPrint("", "touch lock; echo old >data")
	c.mustAgree()
	writer, reader := a.shell(t), b.shell(t)
	reader.must("", "exec 3<data") // the lock has to bring the data: this file is not opened again
	writer.must("", "exec 9<lock; flock 9; head -c 3000000 /dev/urandom | dd of=data conv=notrunc status=none")
	// A signal that the program handles interrupts the wait. Its child sends them, so none comes before the handler.
	writer.must("Interrupted", `perl -MIO::Handle -e '$SIG{INT} = sub {}; $parent = $$;
		$child = fork or do { select(undef, undef, undef, 0.2) while kill INT => $parent; exit };
		open F, ">>data"; $error = F->sync ? "" : "$!"; kill KILL => $child; wait; print $error'`)
	if info, err := os.Stat(filepath.Join(b.dir, "data")); err != nil || info.Size() == 3000000 {
		t.Errorf("the interrupted fsync has waited for the transfer: %v", err)
	}
	if syncs {
		writer.must("", "sync data")
	}
	writer.must("", "exec 9<&-")
	reader.must("3000000", "flock lock cat <&3 | wc -c")
}
