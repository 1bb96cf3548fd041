package tempfiles

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"resonate/internal/folder"
	"resonate/internal/test/fixture"
	"resonate/pkg/fs/safefs"
)

// A fakeHost notes the last cause that it was given.
type fakeHost struct{ cause error }

func (*fakeHost) Unprotect(string)     {}
func (h *fakeHost) Failed(cause error) { h.cause = cause }

func TestStrayIsArchivedWhenItIsDue(t *testing.T) {
	f, host, full := fixture.New(t), new(fakeHost), errors.New("disk full")
	m, temp := New(f.Folder, f.History, f.Loop, host), f.Folder.TempName()
	f.Write(temp, "displaced")
	f.Do(func() {
		begun := time.Now()
		m.Retry(temp, "f", full)
		if m.RetryDue(begun); !m.IsPending(temp) || host.cause != full {
			t.Errorf("before it is due: pending = %v, cause = %v, want true, %v", m.IsPending(temp), host.cause, full)
		}
		if m.RetryDue(time.Now().Add(retryInterval)); m.IsPending(temp) || host.cause != nil {
			t.Errorf("when it is due: pending = %v, cause = %v, want false, nil", m.IsPending(temp), host.cause)
		}
	})
	if kept := f.History.KeptVersions("f", 2); len(kept) != 1 || f.Read(kept[0].File) != "displaced" {
		t.Errorf("the history has %v, want the displaced file", kept)
	}
}

// FUSE may show the links of a file as they were before its move. A write that leaves its size and mtime still counts.
func TestCopyToHistoryAfterOutdatedStat(t *testing.T) {
	for _, content := range []string{"old", "new"} {
		f := fixture.New(t)
		m, stats := New(f.Folder, f.History, f.Loop, new(fakeHost)), 0
		f.Write("from", "old")
		f.Folder.Root.Seen = func(info safefs.Info) safefs.Info {
			if stats++; stats == 1 {
				info.Links++
			} else if stats == 4 { // after the copying
				f.Write("from", content)
			}
			info.MTime, info.CTime = 1, 1
			return info
		}
		err := m.copyToHistory("from", "f")
		left, _ := os.ReadDir(f.Path(folder.TmpDir))
		if kept := f.History.KeptVersions("f", 2); (err == nil) != (content == "old") || (len(kept) == 1) != (err == nil) || len(left) > 0 {
			t.Errorf("with the %s content: got %v, the history %v, and the temporary files %v", content, err, kept, left)
		}
	}
}

func TestArchiveBesideEndsWithAllInTheHistory(t *testing.T) {
	for _, cause := range []error{nil, syscall.EIO} {
		f, host := fixture.New(t), new(fakeHost)
		m, temps := New(f.Folder, f.History, f.Loop, host), make([]string, 2*handOverSize+1)
		for i := range temps {
			temps[i] = f.Folder.TempName()
			f.Write(temps[i], fmt.Sprint(i))
		}
		f.FailAt("history.move", cause)
		f.Do(func() {
			m.ArchiveBeside(func() {
				for i, temp := range temps {
					m.ArchiveOrRetry(temp, fmt.Sprint("d/f", i))
				}
			})
			for i, temp := range temps {
				kept := f.History.KeptVersions(fmt.Sprint("d/f", i), 2)
				if archived := len(kept) == 1; archived != (cause == nil) || m.IsPending(temp) == archived || !errors.Is(host.cause, cause) {
					t.Errorf("with the error %v, file %d: history %v, pending %v, reported %v", cause, i, kept, m.IsPending(temp), host.cause)
				}
			}
		})
	}
}

func TestDirectoryIsRemovedAtALaterTry(t *testing.T) {
	f := fixture.New(t)
	m, temp := New(f.Folder, f.History, f.Loop, new(fakeHost)), f.Folder.TempName()
	if err := f.Folder.Root.Mkdir("test", temp, 0o700); err != nil {
		t.Fatal(err)
	}
	f.Write(temp+"/f", "staged")
	f.FailAt("build.remove", errors.New("input/output error"))
	f.Do(func() { m.RemoveTreeOrRetry(temp) })
	f.FailAt("build.remove", nil)
	f.Do(func() { m.RetryDue(time.Now().Add(retryInterval)) })
	if _, err := f.Folder.Root.Lstat(temp); err == nil {
		t.Error("the directory is left")
	}
}
