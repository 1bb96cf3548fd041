package terminal

import (
	"os"
	"unsafe"

	"golang.org/x/sys/windows"
)

// OfProcess returns the streams and the environment of this process.
func OfProcess() Console { return Console{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Env: getenv} }

// getenv answers for the variables of Unix with those of Windows. Some shells set HOME too, but the host, which starts
// at login, must find the same folders.
func getenv(name string) string {
	switch name {
	case "HOME":
		name = "USERPROFILE"
	case "USER":
		name = "USERNAME"
	}
	return os.Getenv(name)
}

var consoleProcesses = windows.NewLazySystemDLL("kernel32.dll").NewProc("GetConsoleProcessList")

// OwnsWindow reports whether the console was opened for this process alone, as after a double click.
func OwnsWindow() bool {
	var pids [2]uint32
	count, _, _ := consoleProcesses.Call(uintptr(unsafe.Pointer(&pids[0])), uintptr(len(pids)))
	return count == 1 && Is(os.Stdout)
}

// inForeground reports whether this process may read from a console. Windows has no background jobs.
func inForeground(*os.File) bool { return true }

// takesEscapes switches escape sequences on, and reports whether the console has them.
func takesEscapes(console *os.File) bool {
	var mode uint32
	handle := windows.Handle(console.Fd())
	return windows.GetConsoleMode(handle, &mode) == nil &&
		windows.SetConsoleMode(handle, mode|windows.ENABLE_PROCESSED_OUTPUT|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING) == nil
}
