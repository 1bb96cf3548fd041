package service

import (
	"bytes"
	"context"
	"crypto/rand"
	"debug/pe"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/windows/registry"
)

// entryOfTest uses a key of its own, so that Windows never runs it.
func entryOfTest(t *testing.T) (r runEntry, self string) {
	r = runEntry{Places{Programs: filepath.Join(t.TempDir(), "my programs")}, `Software\resonate-test-` + rand.Text()}
	t.Cleanup(func() {
		_ = registry.DeleteKey(registry.CURRENT_USER, r.key)
		for deadline := time.Now().Add(time.Minute); os.RemoveAll(r.Programs) != nil && time.Now().Before(deadline); {
			time.Sleep(10 * time.Millisecond) // until the copies have exited
		}
	})
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return r, self
}

func TestRunEntry(t *testing.T) {
	r, self := entryOfTest(t)
	stopped := false
	r.Stop = func(context.Context) error { stopped = true; return nil }
	if err := r.Start(t.Context(), self); err != nil || !r.Enabled() {
		t.Fatalf("start: got %v, enabled %v", err, r.Enabled())
	}
	key, err := registry.OpenKey(registry.CURRENT_USER, r.key, registry.READ)
	if err != nil {
		t.Fatal(err)
	}
	defer key.Close()
	if got, _, _ := key.GetStringValue(runValue); got != `"`+r.Programs+`\resonatew.exe" host -supervise` {
		t.Errorf("the entry is %s", got)
	}
	for name, want := range map[string]uint16{supervisorCopy: pe.IMAGE_SUBSYSTEM_WINDOWS_GUI, hostCopy: pe.IMAGE_SUBSYSTEM_WINDOWS_CUI} {
		image, _ := os.ReadFile(filepath.Join(r.Programs, name))
		f, err := pe.NewFile(bytes.NewReader(image))
		if err != nil {
			t.Fatal(err)
		}
		if header, ok := f.OptionalHeader.(*pe.OptionalHeader64); ok && header.Subsystem != want {
			t.Errorf("%s has subsystem %d, want %d", name, header.Subsystem, want)
		}
	}
	if err := r.Remove(t.Context()); err != nil || r.Enabled() || !stopped {
		t.Errorf("remove: got %v, enabled %v, host stopped %v", err, r.Enabled(), stopped)
	}
}

// The host and the tray share the copies, which stay while either starts at login.
func TestTrayEntry(t *testing.T) {
	r, self := entryOfTest(t)
	r.Stop = func(context.Context) error { return nil }
	started, err := r.installTray(self)
	if err != nil || !r.has(trayValue) || r.Enabled() {
		t.Fatalf("install: %v; the tray starts at login: %v, the host: %v; want only the tray", err, r.has(trayValue), r.Enabled())
	}
	if err := r.Remove(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, program := range []string{started, CommandProgram(started)} {
		if _, err := os.Stat(program); err != nil {
			t.Errorf("after the host's removal: %v", err)
		}
	}
	if err := r.removeTray(); err != nil || r.has(trayValue) {
		t.Errorf("remove: %v; the entry is left: %v", err, r.has(trayValue))
	}
	if _, err := os.Stat(r.Programs); err == nil {
		t.Errorf("%s is left", r.Programs)
	}
}

func TestUpgradeReplacesARunningProgram(t *testing.T) {
	r, self := entryOfTest(t)
	if err := r.copyProgram(self); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(r.Programs, hostCopy)
	running := exec.Command(path, "wait")
	input, _ := running.StdinPipe()
	if err := running.Start(); err != nil {
		t.Fatal(err)
	}
	err := replaceProgram(path, []byte("newer"))
	if got, _ := os.ReadFile(path); err != nil || string(got) != "newer" {
		t.Errorf("got %d bytes, %v, want the new program", len(got), err)
	}
	if input.Close(); running.Wait() != nil {
		t.Error("the old program has failed")
	}
}

func TestOtherDirectoriesLeaveTheEntryAlone(t *testing.T) {
	s := Native(Places{State: t.TempDir(), Config: t.TempDir()})
	if _, ok := s.(refused); !ok || s.Check(t.Context()) == nil {
		t.Errorf("got %#v, want a refusal", s)
	}
}
