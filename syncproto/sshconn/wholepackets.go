package sshconn

import "sync"

// The SSH library writes through a buffer of libraryBuffer bytes, so a longer packet comes in two writes: a full
// buffer, and the rest. Sent like that, each packet costs both ends a second system call and a short segment.
//
// With every cipher in algorithms, a packet has four bytes more than a multiple of eight. So a write of exactly
// libraryBuffer bytes never ends one, once the connection is encrypted.
const libraryBuffer = 4096

// A packetJoiner puts the two writes of a packet together. The zero value is ready. It is for one goroutine at a time.
type packetJoiner struct {
	start *[]byte // of the packet whose rest is still to come; nil: none
}

// packetBuffers has the buffers for joined packets, so that a connection at rest keeps none.
var packetBuffers = sync.Pool{New: func() any { return new([]byte) }}

// write passes whole packets to send.
func (j *packetJoiner) write(p []byte, send func([]byte) (int, error)) (int, error) {
	continues := len(p) == libraryBuffer
	if j.start == nil {
		if !continues {
			return send(p)
		}
		j.start = packetBuffers.Get().(*[]byte)
		*j.start = (*j.start)[:0]
	}
	packet := j.start
	if *packet = append(*packet, p...); continues {
		return len(p), nil
	}
	j.start = nil
	defer packetBuffers.Put(packet)
	if _, err := send(*packet); err != nil {
		return 0, err
	}
	return len(p), nil
}
