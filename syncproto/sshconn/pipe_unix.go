//go:build unix

package sshconn

import "os"

// withDeadlines returns a command's input and output as they are: the pipes of os.Pipe have deadlines. wait returns
// when nothing uses them any more, once both are closed and the command has exited.
func withDeadlines(in, out *os.File) (_, _ pipeEnd, wait func()) { return in, out, func() {} }
