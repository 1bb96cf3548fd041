package main

import (
	"context"
	"errors"
	"io"
	"net/rpc"
	"net/rpc/jsonrpc"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/windows"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/test/settle"
)

func init() { programs["user"] = serveUser }

// serveUser is "user.exe FOLDER NAME=VALUE...". It serves calls on its standard input until that ends.
func serveUser() {
	u := &windowsUser{dir: os.Args[1], held: map[string]windows.Handle{}}
	for _, variable := range os.Args[2:] {
		name, value, _ := strings.Cut(variable, "=")
		os.Setenv(name, value)
	}
	if err := rpc.RegisterName("user", u); err != nil {
		panic(err)
	}
	jsonrpc.ServeConn(struct {
		io.Reader
		io.WriteCloser
	}{os.Stdin, os.Stdout})
	_ = u.Kill(nil, nil)
}

// A windowsUser works in one folder. Its methods are exported for package rpc.
type windowsUser struct {
	dir string

	mu     sync.Mutex
	daemon *exec.Cmd
	ended  chan struct{}
	held   map[string]windows.Handle
}

func (u *windowsUser) at(path string) string { return filepath.Join(u.dir, path) }

func (u *windowsUser) command(c *windowsCall) *exec.Cmd {
	cmd := exec.Command(`C:\resonate\resonate.exe`, c.Args...)
	cmd.Dir, cmd.Env = u.dir, append(os.Environ(), c.Env...)
	return cmd
}

// Run runs resonate in the folder.
func (u *windowsUser) Run(c *windowsCall, r *windowsResult) error {
	cmd := u.command(c)
	output, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		return err
	}
	r.Output, r.Code = string(output), cmd.ProcessState.ExitCode()
	return nil
}

// Start starts the daemon, with the log at To.
func (u *windowsUser) Start(c *windowsCall, _ *windowsResult) error {
	log, err := os.OpenFile(c.To, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd, ended := u.command(c), make(chan struct{})
	cmd.Dir, cmd.Stdout, cmd.Stderr = "", log, log
	if err := cmd.Start(); err != nil {
		return err
	}
	go func() {
		defer close(ended)
		_ = cmd.Wait()
	}()
	u.mu.Lock()
	defer u.mu.Unlock()
	u.daemon, u.ended = cmd, ended
	return nil
}

// Kill ends the daemon at once, if it runs.
func (u *windowsUser) Kill(*windowsCall, *windowsResult) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.daemon != nil {
		_ = u.daemon.Process.Kill() // it may have ended by itself
		<-u.ended
	}
	return nil
}

// Ended reports whether the last daemon has ended.
func (u *windowsUser) Ended(_ *windowsCall, ended *bool) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	select {
	case <-u.ended:
		*ended = true
	default:
	}
	return nil
}

func (u *windowsUser) ask(f func(context.Context, *control.Client) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	socket, err := folder.ControlSocket(u.dir)
	if err != nil {
		return err
	}
	client, err := control.Dial(ctx, socket)
	if err != nil {
		return err
	}
	defer client.Close()
	return f(ctx, client)
}

func (u *windowsUser) Status(_ *windowsCall, s *control.Status) error {
	return u.ask(func(ctx context.Context, client *control.Client) (err error) {
		*s, err = client.Status(ctx)
		return err
	})
}

func (u *windowsUser) Settling(_ *windowsCall, s *settle.State) error {
	return u.ask(func(ctx context.Context, client *control.Client) (err error) {
		*s, err = settle.Daemon("windows", retrying{client})(ctx)
		return err
	})
}

// retrying lets a wait take longer than package settle does. Each begins with a scan, which is slow under Wine.
type retrying struct{ *control.Client }

func (p retrying) Wait(ctx context.Context, path string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	return p.Client.Wait(ctx, path)
}

// Write creates a file, or changes it in place.
func (u *windowsUser) Write(c *windowsCall, r *windowsResult) error {
	f, err := os.OpenFile(u.at(c.Path), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()
	if r.Old, err = io.ReadAll(f); err != nil {
		return err
	}
	if r.New = c.Data; c.Append {
		r.New = append(r.Old[:len(r.Old):len(r.Old)], c.Data...)
	}
	if _, err = f.WriteAt(r.New, 0); err != nil {
		return err
	}
	return f.Truncate(int64(len(r.New)))
}

// Rename replaces a file at To only if it has read that file first.
func (u *windowsUser) Rename(c *windowsCall, r *windowsResult) error {
	var flags uint32
	if old, err := os.ReadFile(u.at(c.To)); err == nil {
		r.Old, flags = old, windows.MOVEFILE_REPLACE_EXISTING
	}
	return windows.MoveFileEx(windows.StringToUTF16Ptr(u.at(c.Path)), windows.StringToUTF16Ptr(u.at(c.To)), flags)
}

// Remove removes a file or an empty directory.
func (u *windowsUser) Remove(c *windowsCall, r *windowsResult) error {
	root, err := os.OpenRoot(u.dir) // unlike os.Remove under Wine, it does not wait until the watcher has closed a directory
	if err != nil {
		return err
	}
	defer root.Close()
	r.Old, _ = root.ReadFile(c.Path)
	return root.Remove(c.Path)
}

func (u *windowsUser) Mkdir(c *windowsCall, _ *windowsResult) error {
	return os.MkdirAll(u.at(c.Path), 0o755)
}

// Hold keeps a file or a directory open, as Word, a virus scanner or a shell does: others may only read it.
func (u *windowsUser) Hold(c *windowsCall, _ *windowsResult) error {
	h, err := windows.CreateFile(windows.StringToUTF16Ptr(u.at(c.Path)), windows.GENERIC_READ, windows.FILE_SHARE_READ, nil,
		windows.OPEN_EXISTING, windows.FILE_FLAG_BACKUP_SEMANTICS, 0)
	u.mu.Lock()
	defer u.mu.Unlock()
	u.held[c.Path] = h
	return err
}

// Release closes the file of Hold.
func (u *windowsUser) Release(c *windowsCall, _ *windowsResult) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	h, ok := u.held[c.Path]
	if !ok {
		return errors.New("the file is not held")
	}
	return windows.CloseHandle(h)
}
