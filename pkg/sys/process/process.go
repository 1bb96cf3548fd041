// Package process starts and stops child processes together with their own children. It uses process groups and signals
// on Unix, and job objects on Windows.
package process

// A Scope says how far a child is separated from this process.
type Scope int

const (
	// Foreground shares our terminal, and gets Ctrl-C from it. On Unix, signals reach only the child itself.
	Foreground Scope = iota
	// Background does not get Ctrl-C.
	Background
	// Session has no terminal or window, so it cannot ask the user.
	Session
)
