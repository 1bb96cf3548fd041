package service

import (
	"bytes"
	"context"
	"crypto/rand"
	"debug/pe"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf16"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"

	"resonate/pkg/fs/durable"
	"resonate/pkg/fs/private"
	"resonate/pkg/sys/process"
)

// Native returns the system's own Starter for the host.
func Native(p Places) Starter {
	base, _ := windows.KnownFolderPath(windows.FOLDERID_LocalAppData, 0) // "" matches no directory
	return p.ifUsual(runEntry{p, `Software\Microsoft\Windows\CurrentVersion\Run`}, base)
}

// A runEntry is a value below the user's Run key, which Windows runs at each login. It starts a Supervisor.
//
// Windows opens a console window for a console program that it starts. So the supervisor is a copy of the program that
// is marked as a graphical one. The host is a plain copy, with a hidden console, through which it learns of a logout.
// The user's own file stays free to be moved or replaced.
type runEntry struct {
	Places
	key string // below HKEY_CURRENT_USER
}

const (
	runValue      = "resonate"
	maxRunCommand = 260 // characters; Windows ignores a longer one
	oldCopy       = ".old-"
)

func (r runEntry) Name() string { return `Run\` + runValue }

func (r runEntry) supervisor() string { return filepath.Join(r.Programs, supervisorCopy) }

func (r runEntry) command() string { return `"` + r.supervisor() + `" host -` + SupervisorFlag }

func (r runEntry) Check(context.Context) error {
	if len(utf16.Encode([]rune(r.command()))) > maxRunCommand {
		return fmt.Errorf("the path %s is too long for a start-up entry", r.supervisor())
	}
	return nil
}

func (r runEntry) Enabled() bool { return r.has(runValue) }

func (r runEntry) has(value string) bool {
	key, err := registry.OpenKey(registry.CURRENT_USER, r.key, registry.QUERY_VALUE)
	if err != nil {
		return false
	}
	defer key.Close()
	_, _, err = key.GetStringValue(value)
	return err == nil
}

func (r runEntry) Start(_ context.Context, program string) error {
	if err := r.copyProgram(program); err != nil {
		return fmt.Errorf("copy the program to %s: %w", r.Programs, err)
	}
	if err := r.edit(func(key registry.Key) error { return key.SetStringValue(runValue, r.command()) }); err != nil {
		return fmt.Errorf("write the start-up entry: %w", err)
	}
	cmd, err := process.Detach(func() *exec.Cmd {
		cmd := exec.Command(r.supervisor(), "host", "-"+SupervisorFlag)
		cmd.Dir = filepath.VolumeName(r.Programs) + `\`
		return cmd
	})
	if err != nil {
		return fmt.Errorf("start the supervisor: %w", err)
	}
	return cmd.Process.Release()
}

func (r runEntry) Remove(ctx context.Context) error {
	if err := r.edit(func(key registry.Key) error { return key.DeleteValue(runValue) }); err != nil && !errors.Is(err, registry.ErrNotExist) {
		return fmt.Errorf("remove the start-up entry: %w", err)
	}
	if err := r.Stop(ctx); err != nil {
		return err
	}
	r.removeUnusedCopies()
	return nil
}

// removeUnusedCopies removes the copies, unless the host or the tray starts at login.
func (r runEntry) removeUnusedCopies() {
	if !r.has(runValue) && !r.has(trayValue) {
		r.removeCopies(func(string) bool { return true })
		_ = os.Remove(r.Programs) // fails if a copy is still running
	}
}

func (r runEntry) State(context.Context) (State, error) {
	return entryState(`HKEY_CURRENT_USER\`+r.key+`\`+runValue, r.Enabled()), nil
}

func (r runEntry) edit(do func(registry.Key) error) error {
	key, _, err := registry.CreateKey(registry.CURRENT_USER, r.key, registry.SET_VALUE)
	if err != nil {
		return err
	}
	defer key.Close()
	return do(key)
}

// copyProgram brings both copies up to date.
func (r runEntry) copyProgram(program string) error {
	image, err := os.ReadFile(program)
	if err != nil {
		return err
	}
	windowless, err := withoutConsole(image)
	if err != nil {
		return fmt.Errorf("read %s: %w", program, err)
	}
	if err := private.MkdirAll(r.Programs); err != nil {
		return err
	}
	r.removeCopies(func(name string) bool { return strings.Contains(name, oldCopy) })
	return errors.Join(replaceProgram(filepath.Join(r.Programs, hostCopy), image), replaceProgram(r.supervisor(), windowless))
}

// removeCopies removes the chosen copies, except those that are still running.
func (r runEntry) removeCopies(chosen func(name string) bool) {
	entries, _ := os.ReadDir(r.Programs) // it may be missing
	for _, e := range entries {
		if chosen(e.Name()) {
			_ = durable.Remove(filepath.Join(r.Programs, e.Name()))
		}
	}
}

// replaceProgram writes a program unless it is up to date. A running program cannot be overwritten, but it can be
// renamed.
func replaceProgram(path string, image []byte) error {
	switch present, err := os.ReadFile(path); {
	case errors.Is(err, fs.ErrNotExist):
		return durable.ReplaceFile(path, image)
	case bytes.Equal(present, image):
		return nil
	}
	old := path + oldCopy + rand.Text()
	if err := durable.Rename(path, old); err != nil {
		return err
	}
	if err := durable.ReplaceFile(path, image); err != nil {
		return errors.Join(err, durable.Rename(old, path))
	}
	_ = os.Remove(old) // if it is running, the next Start does
	return nil
}

// withoutConsole returns a copy of a PE image for which Windows creates no console.
func withoutConsole(image []byte) ([]byte, error) {
	const (
		headerPointer = 0x3c        // where the file has the offset of its PE header
		subsystem     = 4 + 20 + 68 // from there: the signature, the COFF header, and the offset in the optional header
	)
	if f, err := pe.NewFile(bytes.NewReader(image)); err != nil || f.OptionalHeader == nil || !bytes.HasPrefix(image, []byte("MZ")) {
		return nil, errors.New("it is not a Windows program")
	}
	image = slices.Clone(image)
	binary.LittleEndian.PutUint16(image[binary.LittleEndian.Uint32(image[headerPointer:])+subsystem:], pe.IMAGE_SUBSYSTEM_WINDOWS_GUI)
	return image, nil
}
