package syncproto

import "sync"

// largeBuffers has the buffers of frames above streamBuffer that are not in use. All streams share them, so bulk work
// leaves no garbage for each frame, and a stream at rest keeps none.
var largeBuffers sync.Pool

// takeBuffer returns an empty buffer that has held a large frame, or nil.
func takeBuffer() []byte {
	if b, ok := largeBuffers.Get().(*[]byte); ok {
		return (*b)[:0]
	}
	return nil
}

// releaseBuffer lets another frame have b, which the caller must not use any more.
func releaseBuffer(b []byte) {
	if cap(b) > streamBuffer {
		largeBuffers.Put(new(b))
	}
}
