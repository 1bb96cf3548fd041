package safefs

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func TestLockedFileIsOpenWithoutLeases(t *testing.T) {
	dir := t.TempDir()
	r := openTest(t, dir, openBeneath)
	r.noLeases = true
	write(t, dir+"/db", "rows")
	f, err := os.OpenFile(dir+"/db", os.O_RDWR, 0)
	must(t, err)
	defer f.Close()
	reader, err := r.Open("db")
	must(t, err)
	defer reader.Close()
	for _, kind := range []int16{unix.F_RDLCK, unix.F_UNLCK} {
		must(t, unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: kind, Start: 1 << 30, Len: 1}))
		busy, _ := r.BusyWriting("db")
		got, want := [...]bool{busy, r.BusyWritingTo(reader), r.InUse("db")}, kind == unix.F_RDLCK
		if got != [...]bool{want, want, want} {
			t.Errorf("BusyWriting, BusyWritingTo, InUse: got %v, want all %v", got, want)
		}
	}
}

func TestProbeExchange(t *testing.T) {
	for _, works := range []bool{true, false} {
		dir := t.TempDir()
		r := openTest(t, dir, openBeneath)
		write(t, dir+"/new", "new")
		write(t, dir+"/old", "old")
		if works && r.on2("t", "new", "new", renameExchange) != nil {
			continue // this build or this disk has no exchange
		}
		r.SetFault(func(Label) error {
			if _, err := os.Lstat(dir + "/b"); err == nil && !works { // the exchange then restores the first state
				_ = unix.Renameat2(unix.AT_FDCWD, dir+"/a", unix.AT_FDCWD, dir+"/b", unix.RENAME_EXCHANGE)
			}
			return nil
		})
		must(t, r.ProbeExchange("t", "a", "b"))
		if r.noExchange == works {
			t.Errorf("the exchange works: %v; it is emulated: %v", works, r.noExchange)
		}
		must(t, r.Exchange("t", "new", "old"))
		entries, err := os.ReadDir(dir)
		must(t, err)
		if kept, _ := os.ReadFile(dir + "/new"); string(kept) != "old" || len(entries) != 2 {
			t.Errorf("the exchange has kept %q, and left %v; want the old content, and two files", kept, entries)
		}
	}
}
