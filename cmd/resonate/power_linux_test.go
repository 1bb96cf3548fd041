package main

import (
	"bytes"
	cryptorand "crypto/rand"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/folder"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

var (
	powerCuts  = flag.Int("power-cuts", 6, "how many times TestPowerCuts cuts the power; 36 try each combination once")
	powerFirst = flag.Int("power-first", 0, "the number of the first cut, which decides its disk, its work and its victims")
)

// envBootFile is set in the process that has a mount namespace for TestPowerCuts. It names the file that is mounted
// over the kernel's boot ID.
const envBootFile = "RESONATE_TEST_BOOT_FILE"

// TestPowerCuts cuts the power of real file systems while a user works on one of two machines. Afterwards the machines
// must agree, and both must have all data that was confirmed as durable.
func TestPowerCuts(t *testing.T) {
	level.E2E(t)
	name := func(i int) string { return powerWorks[i%4].name }
	eachPowerCut(t, name, func(o *outage, i int, victims string) { o.play(powerWorks[i%4].new(), victims) })
}

// eachPowerCut calls play with two new machines for each cut, and with its number.
func eachPowerCut(t *testing.T, name func(i int) string, play func(o *outage, i int, victims string)) {
	t.Parallel()
	if os.Getenv(envBootFile) == "" {
		runInOwnMounts(t)
		return
	}
	if err := unix.Mount(os.Getenv(envBootFile), "/proc/sys/kernel/random/boot_id", "", unix.MS_BIND, ""); err != nil {
		t.Fatalf("mount a boot ID: %v", err)
	}
	for i := *powerFirst; i < *powerFirst+*powerCuts; i++ {
		disk := []string{"ext4", "xfs", "btrfs"}[i%3]
		victims := []string{"sender", "both", "receiver"}[(i/3+i/12)%3]
		t.Run(fmt.Sprintf("%d-%s-%s-%s", i, disk, name(i), victims), func(t *testing.T) {
			t.Parallel()
			o := &outage{cluster: newCluster(t), random: rand.New(rand.NewPCG(level.Seed(t), uint64(i)))}
			o.sender = o.addComputer("sender", disk)
			o.receiver = o.addComputer("receiver", disk)
			play(o, i, victims)
		})
	}
}

// runInOwnMounts runs the test in a process with a mount namespace of its own. Otherwise a namespace that another test
// makes would copy the mounts, and keep a file system alive through the cut.
func runInOwnMounts(t *testing.T) {
	if testing.Short() {
		t.Skip("takes some seconds for each cut")
	}
	needRoot(t)
	needsPrograms(t, "sqlite3", "mkfs.ext4", "mkfs.xfs", "mkfs.btrfs")
	bootFile := filepath.Join(t.TempDir(), "boot_id")
	exe, err := os.Executable()
	if err := errors.Join(err, os.WriteFile(bootFile, nil, 0o644)); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(exe, "-test.run=^"+t.Name()+"$", "-test.parallel=3", fmt.Sprint("-test.v=", testing.Verbose()),
		fmt.Sprint("-power-cuts=", *powerCuts), fmt.Sprint("-power-first=", *powerFirst))
	cmd.Env = append(os.Environ(), envBootFile+"="+bootFile)
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	out, err := cmd.CombinedOutput()
	if t.Logf("%s", out); err != nil {
		t.Fatal(err)
	}
}

// An outage is two machines, of which one or both lose power while the sender's user works.
type outage struct {
	*cluster
	sender, receiver *computer
	random           *rand.Rand  // for the user, while the user works
	cut              atomic.Bool // from now on, a successful sync may not reach the disk
}

// play lets the user work, cuts the power of the victims, boots them again, and checks the folders.
func (o *outage) play(w powerWork, victims string) {
	o.must(w.prepare(o))
	o.must(syncDisk(o.sender.disk))
	o.must(syncDisk(o.receiver.disk))
	o.sender.startDaemon()
	o.receiver.peers = []*daemon{o.sender.daemon}
	o.receiver.startDaemon()
	o.sender.peers = []*daemon{o.receiver.daemon}

	late := time.Duration(o.random.IntN(30_000)) * time.Microsecond
	stopWork := w.start(o)
	<-time.After(late) // where in a step the power goes
	down := o.cutPower(victims, stopWork)
	before := o.read(o.sender.dir)
	for _, m := range down {
		m.startDaemon()
	}
	o.settledWithin(2 * time.Minute)
	o.mustAgree()

	o.wantUsersFiles(before, victims != "receiver")
	for _, dir := range o.dirs() {
		if err := w.check(o, dir); err != nil {
			safety.Errorf(o.t, "in %s: %v", dir, err)
		}
	}
	if o.t.Failed() {
		o.explain()
	}
}

// cutPower cuts the power of the victims, and returns them with their disks mounted again.
func (o *outage) cutPower(victims string, stopWork func()) []*computer {
	down := map[string][]*computer{"sender": {o.sender}, "receiver": {o.receiver}, "both": {o.sender, o.receiver}}[victims]
	o.cut.Store(true)
	for _, m := range down {
		m.freeze() // so that it does not see its disk fail, and report that to its peer
	}
	for _, m := range down {
		m.losePower()
	}
	stopWork()
	for _, m := range down {
		m.reboot()
	}
	return down
}

// wantUsersFiles checks that the sender still has the files from before its daemon restarted. After a power loss,
// crash remnants may have been replaced, and lost files may have come back from the peer.
func (o *outage) wantUsersFiles(before map[string][]byte, lostPower bool) {
	after := o.read(o.sender.dir)
	for name, was := range before {
		remnant := lostPower && len(bytes.Trim(was, "\x00")) == 0
		if is, there := after[name]; !remnant && (!there || !bytes.Equal(is, was)) {
			safety.Errorf(o.t, "%s had %d bytes, %.20q; now it has %d, %.20q", name, len(was), was, len(is), is)
		}
	}
	for name := range after {
		if _, was := before[name]; !was && !lostPower {
			o.t.Errorf("%s has appeared, and no user made it", name)
		}
	}
}

// read returns the contents of a folder's files, by path.
func (o *outage) read(dir string) map[string][]byte {
	files := make(map[string][]byte)
	o.must(fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if name == folder.StateDir {
			return fs.SkipDir
		}
		if err == nil && !e.IsDir() {
			files[name], err = os.ReadFile(filepath.Join(dir, name))
		}
		return err
	}))
	return files
}

func (o *outage) must(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

// A computer is a daemon whose folder and state are on a disk image.
type computer struct {
	*daemon
	o           *outage
	image, disk string // the file, and where it is mounted
}

func (o *outage) addComputer(name, fileSystem string) *computer {
	m := &computer{daemon: o.add(name), o: o}
	m.image, m.disk = m.dir+".image", m.dir
	m.dir = filepath.Join(m.disk, "folder")
	o.must(errors.Join(os.WriteFile(m.image, nil, 0o600), os.Truncate(m.image, 1<<30)))
	o.until(time.Minute, func() error { // mkfs.btrfs fails if another cut detaches its loop device meanwhile
		if out, err := exec.Command("mkfs."+fileSystem, "-q", m.image).CombinedOutput(); err != nil {
			return fmt.Errorf("mkfs.%s: %w: %s", fileSystem, err, out)
		}
		return nil
	})
	m.run("mount", "-o", "loop", m.image, m.disk)
	o.t.Cleanup(func() {
		m.kill()
		_ = unix.Unmount(m.disk, unix.MNT_DETACH) // it is not mounted if the test failed in a reboot
	})
	o.must(os.Mkdir(m.dir, 0o755))
	return m
}

func (m *computer) run(command ...string) {
	if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
		m.o.t.Fatalf("%s: %v: %s", strings.Join(command, " "), err, out)
	}
}

// startDaemon starts the daemon under a boot ID that is new. A daemon reads the ID once.
func (m *computer) startDaemon() {
	f, err := os.OpenFile(os.Getenv(envBootFile), os.O_WRONLY, 0)
	m.o.must(err)
	_, err = f.WriteString(cryptorand.Text() + "\n")
	m.o.must(errors.Join(err, f.Close()))
	m.start("XDG_STATE_HOME=" + filepath.Join(m.disk, "state"))
}

// freeze stops the daemon, and waits until all its threads have stopped. After the signal alone, some may still run.
func (d *daemon) freeze() {
	d.c.t.Helper()
	d.signal(syscall.SIGSTOP)
	var info unix.Siginfo
	if err := unix.Waitid(unix.P_PID, d.cmd.Process.Pid, &info, unix.WSTOPPED|unix.WNOWAIT, nil); err != nil {
		d.c.t.Fatal(err)
	}
}

// losePower shuts the file system down at once: neither its cache nor its log is written any more.
func (m *computer) losePower() {
	const shutdown, noLogFlush = 0x8004587d, 2 // FS_IOC_SHUTDOWN, FS_SHUTDOWN_FLAGS_NOLOGFLUSH
	f, err := os.Open(m.disk)
	m.o.must(err)
	m.o.must(errors.Join(unix.IoctlSetPointerInt(int(f.Fd()), shutdown, noLogFlush), f.Close()))
	m.kill()
}

// reboot mounts the disk's durable state.
func (m *computer) reboot() {
	// A process that another cut is just starting has this one's descriptors for a moment.
	m.o.until(time.Minute, func() error { return unix.Unmount(m.disk, 0) })
	m.run("mount", "-o", "loop", m.image, m.disk)
}

func syncDisk(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(unix.Syncfs(int(f.Fd())), f.Close())
}
