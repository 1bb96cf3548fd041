package safefs

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"unsafe"

	"golang.org/x/sys/windows"
)

func TestEncryptionStays(t *testing.T) {
	dir := t.TempDir()
	wide := func(name string) *uint16 { return windows.StringToUTF16Ptr(filepath.Join(dir, name)) }
	isEncrypted := func(name string) bool {
		attributes, err := windows.GetFileAttributes(wide(name))
		return err == nil && attributes&windows.FILE_ATTRIBUTE_ENCRYPTED != 0
	}
	root, err := Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	const mtime = 1e18
	_, errOld := root.WriteFile("test", "old", []byte("old"), 0o644, mtime)
	_, errEdit := root.WriteFile("test", "edit", []byte("edit"), 0o444, mtime)
	_, errNew := root.WriteFile("test", "new", []byte("new"), 0o644, mtime)
	if err := errors.Join(errOld, errEdit, errNew, os.Mkdir(filepath.Join(dir, "d"), 0o755)); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"old", "d"} {
		if _, _, err := procEncryptFile.Call(uintptr(unsafe.Pointer(wide(name)))); !isEncrypted(name) {
			t.Skip("no EFS:", err) // as under Wine, and in the Home editions
		}
	}
	if err := errors.Join(root.Exchange("test", "edit", "old"), root.InheritRights("test", "new", "d/new")); err != nil {
		t.Fatal(err)
	}
	for name, mode := range map[string]uint32{"old": 0o444, "new": 0o644} {
		if info, err := root.Lstat(name); err != nil || !isEncrypted(name) || info.MTime != mtime || info.Mode != mode {
			t.Errorf("%s: got %+v, %v, encrypted: %v; want it encrypted, with its mode and time", name, info, err, isEncrypted(name))
		}
	}
}
