package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"
)

// Attributes returns how a child with the scope is started.
func (s Scope) Attributes() *syscall.SysProcAttr {
	flags := map[Scope]uint32{
		Background: windows.CREATE_NEW_PROCESS_GROUP,
		Session:    windows.CREATE_NEW_PROCESS_GROUP | windows.CREATE_NO_WINDOW,
	}
	return &syscall.SysProcAttr{CreationFlags: flags[s]}
}

// Detach starts a child that outlives this process and its window. The child also leaves our job, such as that of an
// SSH login. If the job forbids that, the start fails, and command is called for a second one.
func Detach(command func() *exec.Cmd) (cmd *exec.Cmd, err error) {
	for _, leave := range []uint32{windows.CREATE_BREAKAWAY_FROM_JOB, 0} {
		cmd = command()
		cmd.SysProcAttr = Session.Attributes()
		cmd.SysProcAttr.CreationFlags |= leave
		if err = cmd.Start(); !errors.Is(err, windows.ERROR_ACCESS_DENIED) {
			break
		}
	}
	return cmd, err
}

// A Group is a child and the processes that it starts. They are killed if this process exits before Close.
type Group struct {
	mu  sync.Mutex
	job windows.Handle // 0: closed
}

// Start starts cmd. The caller waits for it, and then closes the Group.
func Start(cmd *exec.Cmd, scope Scope) (*Group, error) {
	job, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return nil, fmt.Errorf("create a job object: %w", err)
	}
	g := &Group{job: job}
	cmd.SysProcAttr = scope.Attributes()
	cmd.SysProcAttr.CreationFlags |= windows.CREATE_SUSPENDED // so that it starts nothing outside the job
	if err = g.limit(windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE); err == nil {
		err = cmd.Start()
	}
	if err == nil {
		if err = g.adopt(cmd.Process.Pid); err != nil {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
		}
	}
	if err != nil {
		g.Close()
		return nil, err
	}
	return g, nil
}

// limit sets the job's limits. A process may always leave it on purpose, as a detached daemon does.
func (g *Group) limit(flags uint32) error {
	var info windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION
	info.BasicLimitInformation.LimitFlags = flags | windows.JOB_OBJECT_LIMIT_BREAKAWAY_OK
	_, err := windows.SetInformationJobObject(g.job, windows.JobObjectExtendedLimitInformation, uintptr(unsafe.Pointer(&info)), uint32(unsafe.Sizeof(info)))
	return os.NewSyscallError("SetInformationJobObject", err)
}

// resumeProcess stands in for ResumeThread, because os/exec closes the handle of the first thread.
var resumeProcess = windows.NewLazySystemDLL("ntdll.dll").NewProc("NtResumeProcess")

// adopt puts a suspended process into the job, and lets it run.
func (g *Group) adopt(pid int) error {
	p, err := windows.OpenProcess(windows.PROCESS_SET_QUOTA|windows.PROCESS_TERMINATE|windows.PROCESS_SUSPEND_RESUME, false, uint32(pid))
	if err != nil {
		return os.NewSyscallError("OpenProcess", err)
	}
	defer windows.CloseHandle(p)
	if err := windows.AssignProcessToJobObject(g.job, p); err != nil {
		return os.NewSyscallError("AssignProcessToJobObject", err)
	}
	if status, _, _ := resumeProcess.Call(uintptr(p)); status != 0 {
		return os.NewSyscallError("NtResumeProcess", windows.NTStatus(status))
	}
	return nil
}

// Signal ends the processes, because Windows has no way to ask them. Their exit code is that of a shell for the signal.
func (g *Group) Signal(s os.Signal) {
	number, _ := s.(syscall.Signal)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.job != 0 {
		_ = windows.TerminateJobObject(g.job, 128+uint32(number)) // fails only for a handle without the right
	}
}

// Terminate ends the processes.
func (g *Group) Terminate() { g.Signal(syscall.SIGTERM) }

// Kill ends the processes.
func (g *Group) Kill() { g.Signal(syscall.SIGKILL) }

// Runs reports whether a process is left after the child has exited.
func (g *Group) Runs() bool {
	var info struct { // JOBOBJECT_BASIC_ACCOUNTING_INFORMATION
		_      [4]int64
		_      [2]uint32
		active uint32
		_      uint32
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.job == 0 {
		return false
	}
	err := windows.QueryInformationJobObject(g.job, windows.JobObjectBasicAccountingInformation, uintptr(unsafe.Pointer(&info)), uint32(unsafe.Sizeof(info)), nil)
	return err == nil && info.active > 0
}

// Close frees the job, and leaves the remaining processes running.
func (g *Group) Close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.job != 0 {
		_ = g.limit(0) // otherwise they are killed
		_ = windows.CloseHandle(g.job)
		g.job = 0
	}
}

// Exists reports whether a running process has that ID.
func Exists(pid int) bool {
	p, err := windows.OpenProcess(windows.SYNCHRONIZE, false, uint32(pid))
	if err != nil {
		return err == windows.ERROR_ACCESS_DENIED
	}
	defer windows.CloseHandle(p)
	state, _ := windows.WaitForSingleObject(p, 0)
	return state != windows.WAIT_OBJECT_0
}

// Shell returns the command that runs a line in the system's shell. cmd.exe does not understand the quoting of os/exec,
// so it gets the line as it is; /s makes it remove only the outer quotes.
func Shell(ctx context.Context, line string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, cmp.Or(os.Getenv("ComSpec"), "cmd.exe"))
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: syscall.EscapeArg(cmd.Path) + ` /d /s /c "` + line + `"`}
	return cmd
}

// InForeground reports whether a child may share our console. Windows has no background jobs, so it always may.
func InForeground() bool { return true }

// Forwarded are the signals that a program passes on to a command that it runs for the user. SIGTERM means that the
// window is being closed, or the user logs out.
var Forwarded = []os.Signal{syscall.SIGTERM, syscall.SIGINT}

// Terminate ends one process.
func Terminate(p *os.Process) error { return p.Kill() }
