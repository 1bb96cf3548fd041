package replica

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	"resonate/internal/engine/disk/reader"
	"resonate/internal/test/level"
	"resonate/merkle"
)

// A writer changes a file as a mount does.
type writer struct {
	t *testing.T
	r *Replica
	f *os.File
}

// openAsMount opens a file to be written to.
func openAsMount(t *testing.T, r *Replica, path string) *writer {
	t.Helper()
	before, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer before.Close()
	r.Opens(int(before.Fd()))
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	return &writer{t, r, f}
}

func (w *writer) write(at int64, data []byte) {
	w.t.Helper()
	if _, err := w.f.WriteAt(data, at); err != nil {
		w.t.Fatal(err)
	}
	w.r.Written(int(w.f.Fd()), at, at+int64(len(data)))
}

func (w *writer) truncate(size int64) {
	w.t.Helper()
	if err := w.f.Truncate(size); err != nil {
		w.t.Fatal(err)
	}
	w.r.Written(int(w.f.Fd()), size, math.MaxInt64)
}

func (w *writer) close() {
	w.t.Helper()
	if err := w.f.Close(); err != nil {
		w.t.Fatal(err)
	}
}

// bytesRead returns how many bytes this process has read so far.
func bytesRead(t *testing.T) (n int) {
	t.Helper()
	text, err := os.ReadFile("/proc/self/io")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := fmt.Sscanf(string(text), "rchar: %d", &n); err != nil {
		t.Fatal(err)
	}
	return n
}

// The test counts the bytes that the process reads until the edit is published, so it does not run in parallel.
func TestOnlyRangesWrittenInTheMountAreRead(t *testing.T) {
	needsLinux(t, "leases")
	const size = 16 << 20
	a := startNode(t, "a", nil)
	data := []byte(noise(1, size))
	a.write("f", string(data))
	settled(t, a)
	until(t, "it was read when nobody wrote to it any more", func() (done bool) {
		a.inLoop(func(r *Replica) {
			r.tick = 0 // as if it had been written long before it was read
			done = !r.at("f").is(openForWriting) && r.paths.count(beingRead) == 0
		})
		return done
	})
	for i := range 3 {
		before, known := bytesRead(t), a.entry("f").Content
		w := openAsMount(t, a.replica(), a.path("f"))
		data[(i+1)*size/5]++
		w.write(int64((i+1)*size/5), data[(i+1)*size/5:][:1])
		w.close()
		a.replica().Wrote("f")
		until(t, "the change is published", func() bool { return a.entry("f").Content != known })
		settled(t, a)
		if n := bytesRead(t) - before; n > size/4 {
			t.Errorf("change %d: %d bytes were read of a file of %d for one that was written", i, n, size)
		}
	}
	b := startNode(t, "b", nil) // it checks each block
	connect(a, b)
	until(t, "the peer has the file", func() bool {
		got, err := os.ReadFile(b.path("f"))
		return err == nil && bytes.Equal(got, data)
	})
}

// The writes come in any order, and the known block list is compared with the file's content.
func TestBlocksStayCorrectWithWritesInAndOutsideTheMount(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	const size = 3 << 20
	random := rand.New(rand.NewPCG(3, 4))
	a := startNode(t, "a", nil)
	path, r := a.path("f"), a.replica()
	a.write("f", noise(1, size))
	settled(t, a)
	a.inLoop(func(r *Replica) { r.tick = 0 })
	at := func() int64 { return random.Int64N(size) }
	others := func() { // by another process, which sees to it that the times are as they were
		command := fmt.Sprintf("head -c %d /dev/urandom | dd of=f bs=64k seek=%d oflag=seek_bytes conv=notrunc status=none",
			1+random.IntN(5000), at())
		if random.IntN(4) == 0 {
			command = fmt.Sprint("truncate -s ", 2<<20+random.IntN(size), " f")
		}
		cmd := exec.Command("sh", "-c", "touch -r f date; "+command+"; touch -r date f")
		cmd.Dir = a.dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v %s", command, err, out)
		}
	}
	for round := range 30 {
		if random.IntN(5) == 0 {
			others()
		}
		w := openAsMount(t, r, path)
		for range random.IntN(5) {
			switch random.IntN(12) {
			case 0:
				w.truncate(size - at()/8)
				w.truncate(size + at()/8) // with a hole
			case 1:
				others()
			default:
				w.write(at(), []byte(noise(byte(round), 1+random.IntN(5000))))
			}
		}
		w.close()
		if random.IntN(5) == 0 {
			others()
		}
		if random.IntN(2) == 0 {
			r.Wrote("f")
		}
		got := readAsFound(t, a, "f")
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if want, _, err := merkle.Split(bytes.NewReader(data), nil); err != nil || !slices.Equal(got, want) {
			t.Fatalf("round %d: got %d blocks, %v, want the %d of the whole file", round, len(got), err, len(want))
		}
	}
}

// readAsFound reads a file as the loop has it done.
func readAsFound(t *testing.T, n *node, path string) merkle.BlockList {
	t.Helper()
	for range 1000 {
		var read *reader.Group
		n.inLoop(func(r *Replica) {
			info, err := r.root.Lstat(path)
			if err != nil {
				t.Error(err)
			}
			read = r.scanner.readers.ReadGroup([]reader.Job{{Path: path, Size: info.Size, Recorded: r.scanner.recordedFor(path, info)}})
		})
		if err := n.replica().loop.Await(t.Context(), read.Done); err != nil {
			t.Fatal(err)
		}
		if res := read.Results[0]; res.Stable {
			return res.Blocks
		}
	}
	t.Fatal("it is never read whole")
	return nil
}

// The program may have mapped the file, and can then write to it again without changing its times.
func TestRecordOfAFileReadWhileOpenIsNotTrusted(t *testing.T) {
	needsLinux(t, "leases")
	t.Parallel()
	a := startNode(t, "a", tree{"f": "0"})
	settled(t, a)
	f, err := os.OpenFile(a.path("f"), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteString("1"); err != nil {
		t.Fatal(err)
	}
	if err := a.wait("f", maxWait); err != nil {
		t.Fatal(err)
	}
	a.inLoop(func(r *Replica) {
		if d := r.catalog.CurrentDisk("f"); !r.tick.ReadInTick(d) {
			t.Errorf("the record is trusted: read %v after the last change", time.Duration(d.Checked-d.CTime))
		}
	})
}
