package probe

import (
	"os"
	"syscall"
	"testing"

	"resonate/internal/engine/disk/fsclock"
	"resonate/internal/engine/disk/tempfiles"
	"resonate/internal/folder"
	"resonate/internal/test/fixture"
	"resonate/pkg/fs/safefs"
)

func TestRunLeavesNoFile(t *testing.T) {
	f := fixture.New(t)
	Run(f.Folder, tempfiles.New(f.Folder, f.History, f.Loop, nil), f.Log)
	if got := f.Folder.Volume.Tick; got <= 0 {
		t.Errorf("the tick is %v", got)
	}
	if left, err := f.Folder.Root.ReadDir(folder.TmpDir); err != nil || len(left) > 0 {
		t.Errorf("temporary files: %v, %v; want none", left, err)
	}
}

func TestFindsWhetherOpenFilesAreHidden(t *testing.T) {
	f := fixture.New(t)
	f.Write("open", "text")
	file, err := os.OpenFile(f.Path("open"), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	for _, refusal := range []error{nil, syscall.EAGAIN} { // as from NFS without a delegation
		f.FailAt("lease", refusal)
		got := Run(f.Folder, tempfiles.New(f.Folder, f.History, f.Loop, nil), f.Log).HidesOpenFiles
		if busy, _ := f.Folder.Root.BusyWriting("open"); got == busy {
			t.Errorf("with the refusal %v: hidden is %t, and an open file is found: %t", refusal, got, busy)
		}
	}
}

func TestClockOfAFullDiskIsCoarse(t *testing.T) {
	f := fixture.New(t)
	f.FailAt("tick.probe", syscall.ENOSPC)
	if got := clockTick(f.Folder, tempfiles.New(f.Folder, f.History, f.Loop, nil), f.Log); got != fsclock.Longest {
		t.Errorf("got %v, want %v", got, fsclock.Longest)
	}
}

// On sshfs a link can be made, but it has another inode number than its file.
func TestLinksThatLookLikeOtherFiles(t *testing.T) {
	for _, perName := range []bool{false, true} {
		f := fixture.New(t)
		var next uint64
		f.Folder.Root.Seen = func(info safefs.Info) safefs.Info {
			if next++; perName {
				info.Inode = next
			}
			return info
		}
		f.Folder.Volume.Renumbers = true
		hardLinks(f.Folder, tempfiles.New(f.Folder, f.History, f.Loop, nil))
		if f.Folder.NoHardLinks != perName || f.Folder.Volume.Renumbers != perName {
			t.Errorf("got NoHardLinks %v and Renumbers %v, want %v", f.Folder.NoHardLinks, f.Folder.Volume.Renumbers, perName)
		}
	}
}
