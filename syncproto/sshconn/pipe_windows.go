package sshconn

import (
	"io"
	"net"
	"os"
	"sync"
)

// withDeadlines copies a command's input and output through net.Pipe, because the pipes of os.Pipe have no deadlines on
// Windows. wait returns when nothing uses them any more, once both are closed and the command has exited.
func withDeadlines(in, out *os.File) (_, _ pipeEnd, wait func()) {
	var copying sync.WaitGroup
	pass := func(to io.WriteCloser, from io.ReadCloser) {
		copying.Go(func() {
			_, _ = io.Copy(to, from) // closing both ends reports a failure
			to.Close()
			from.Close()
		})
	}
	writer, toIn := net.Pipe()
	reader, fromOut := net.Pipe()
	pass(in, toIn)
	pass(fromOut, out)
	return writer, reader, copying.Wait
}
