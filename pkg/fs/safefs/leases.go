package safefs

import (
	"errors"
	"os"
	"syscall"
	"time"
)

// ErrInUse means that some process has the file open or mapped. On Windows any operation may fail so, after
// trying for two seconds.
var ErrInUse = errors.New("a program has it open")

// leaseWait is how long to wait for another process's lease on a file. BusyWriting also holds one for an instant.
const leaseWait = 5 * time.Second

// PastLease repeats an open that does not block while a lease refuses it, for leaseWait at most.
func PastLease[File any](open func() (File, error)) (File, error) {
	for begun := time.Now(); ; time.Sleep(time.Millisecond) {
		if f, err := open(); !errors.Is(err, syscall.EAGAIN) || time.Since(begun) > leaseWait {
			return f, err
		}
	}
}

// A Leased is a regular file, open for reading and writing under a write lease (F_SETLEASE of fcntl(2)). Nobody else
// has it open or mapped, and any other open blocks until it is closed. The kernel then sends SIGIO, which a Go program
// ignores.
type Leased struct{ *os.File }

// Lease opens the regular file at path under a write lease. The error is ErrInUse if that is refused, and
// errors.ErrUnsupported if the file system has no usable leases.
func (r *Root) Lease(l Label, path string) (Leased, error) {
	if r.noLeases {
		return Leased{}, pathError("lease", path, errors.ErrUnsupported)
	}
	f, err := r.Reopen(l, path)
	if err != nil {
		return Leased{}, err
	}
	if err := takeLease(f); err != nil {
		return Leased{}, errors.Join(pathError("lease", path, err), f.Close())
	}
	return Leased{f}, nil
}

// Close releases the lease and closes the file. A child process that is being started may hold the descriptor for a
// moment longer.
func (f Leased) Close() error {
	endLease(f.File)
	return f.File.Close()
}

// BusyWritingTo is BusyWriting for an open file. It returns false if the check is impossible.
func (r *Root) BusyWritingTo(f *Reader) bool {
	busy, _ := r.Writers(f)
	return busy
}
