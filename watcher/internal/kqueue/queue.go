//go:build unix

package kqueue

import (
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// A queue is a kqueue, and a pipe that interrupts its reader.
type queue struct {
	fd   int
	pipe [2]int
	buf  [256]keventT
}

// A note says what has happened to the file of a descriptor since its last note.
type note struct {
	fd    int
	flags uint32
}

func openQueue() (*queue, error) {
	q := new(queue)
	syscall.ForkLock.RLock() // no child may start before the descriptors are marked
	defer syscall.ForkLock.RUnlock()
	var err error
	if q.fd, err = newKqueue(); err != nil {
		return nil, os.NewSyscallError("kqueue", err)
	}
	if err := unix.Pipe(q.pipe[:]); err != nil {
		closeKqueue(q.fd)
		return nil, os.NewSyscallError("pipe", err)
	}
	for _, fd := range []int{q.fd, q.pipe[0], q.pipe[1]} {
		unix.CloseOnExec(fd)
	}
	if err := q.change(q.pipe[0], filterRead, evAdd, 0); err != nil {
		q.interrupt()
		q.close()
		return nil, os.NewSyscallError("kevent", err)
	}
	return q, nil
}

func (q *queue) change(fd, filter, flags int, notes uint32) error {
	change := make([]keventT, 1)
	setKevent(&change[0], fd, filter, flags)
	change[0].Fflags = notes
	_, err := retry(func() (int, error) { return kevent(q.fd, change, nil, nil) })
	return err
}

// watch requests notes about an open file or directory.
func (q *queue) watch(fd int) error {
	return q.change(fd, filterVnode, evAdd|evClear, noteDelete|noteWrite|noteAttrib|noteRename)
}

// release ends a watch, and closes its descriptor.
func (q *queue) release(fd int) {
	_ = q.change(fd, filterVnode, evDelete, 0) // closing ends the watch in any case
	unix.Close(fd)
}

// maxReads bounds the calls of one read, which would not end while files keep changing. It suffices for FileLimit.
const maxReads = 4096

// read returns all notes that are queued. If there is none, it waits for at most the given time, or until interrupt.
// Only one goroutine may call it.
func (q *queue) read(wait time.Duration) ([]note, error) {
	var notes []note
	index := make(map[int]int) // in notes, by descriptor
	for range maxReads {
		timeout := unix.NsecToTimespec(int64(max(wait, 0)))
		n, err := kevent(q.fd, nil, q.buf[:], &timeout)
		if err == unix.EINTR && wait > 0 {
			return nil, nil // the caller computes what is left of the time
		} else if err == unix.EINTR {
			continue
		} else if err != nil {
			return notes, err
		}
		for _, ev := range q.buf[:n] {
			fd := int(ev.Ident)
			if i, ok := index[fd]; ok {
				notes[i].flags |= ev.Fflags
			} else if fd != q.pipe[0] {
				index[fd], notes = len(notes), append(notes, note{fd, ev.Fflags})
			}
		}
		if wait = 0; n < len(q.buf) {
			break
		}
	}
	return notes, nil
}

// interrupt makes all reads return at once from now on. It must be called once, before close.
func (q *queue) interrupt() { unix.Close(q.pipe[1]) }

func (q *queue) close() {
	closeKqueue(q.fd)
	unix.Close(q.pipe[0])
}

// retry repeats a system call that a signal has interrupted.
func retry(call func() (int, error)) (int, error) {
	for {
		if n, err := call(); err != unix.EINTR {
			return n, err
		}
	}
}
