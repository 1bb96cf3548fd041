package syncproto

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
)

func TestReaderAtRestKeepsNoLargeBuffer(t *testing.T) {
	t.Parallel()
	const size = 4 * streamBuffer
	reader := newFrameReader(bytes.NewReader(append(binary.AppendUvarint(nil, size), make([]byte, size)...)))
	if frame, err := reader.next(MaxFrame); err != nil || len(frame) != size {
		t.Fatalf("got %d bytes, %v", len(frame), err)
	}
	if _, err := reader.next(MaxFrame); err != io.EOF || cap(reader.buf) > streamBuffer {
		t.Errorf("got %v and a buffer of %d bytes while waiting for the next frame", err, cap(reader.buf))
	}
}

// Connections pass their buffers on to each other. No message may change after it was sent or received.
func TestSharedBuffersKeepMessagesApart(t *testing.T) {
	t.Parallel()
	const messages = 200
	pathsOf := func(conn, message int) (paths []string) {
		for i := range []int{1, 3000, 40, 900}[message%4] {
			paths = append(paths, fmt.Sprintf("%d/%d/%0100d", conn, message, i))
		}
		return paths
	}
	var conns sync.WaitGroup
	for conn := range 4 {
		conns.Go(func() {
			local, remote := net.Pipe()
			from, to := NewConn(local), NewConn(remote)
			defer from.Close()
			defer to.Close()
			for i := range messages {
				if err := from.Send(&AskEntries{pathsOf(conn, i)}); err != nil {
					t.Error(err)
					return
				}
			}
			var received []Message
			for range messages {
				m, err := to.Receive()
				if err != nil {
					t.Error(err)
					return
				}
				received = append(received, m)
			}
			for i, m := range received {
				if got := m.(*AskEntries).Paths; !slices.Equal(got, pathsOf(conn, i)) {
					t.Errorf("message %d of connection %d has changed", i, conn)
				}
			}
		})
	}
	conns.Wait()
}
