package host

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"resonate/internal/daemon/config"
	"resonate/internal/ui/failure"
	"resonate/pkg/fs/flock"
	"resonate/pkg/fs/pathwatch"
	"resonate/pkg/fs/private"
	"resonate/pkg/timers"
)

const (
	// claimTime is how long the lock may be held by a host that does not answer, because it is starting or stopping.
	claimTime = 2 * time.Minute
	// periodicInterval is how often the host looks at its lock file and its memory.
	periodicInterval = 4 * time.Second
	pollInterval     = 20 * time.Millisecond
)

var errLocked = errors.New("another host has the lock")

func lockPath(h config.Homes) string { return filepath.Join(h.Store().Dir(), "host.lock") }

// tryLock takes the lock that a host holds until its folders are closed. Closing the file releases it.
func tryLock(h config.Homes) (*os.File, error) {
	f, err := os.OpenFile(lockPath(h), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open the host's lock: %w", err)
	}
	if err = flock.Try(f); err == nil {
		return f, nil
	}
	f.Close()
	if errors.Is(err, flock.ErrLocked) {
		err = errLocked
	}
	return nil, fmt.Errorf("lock %s: %w", f.Name(), err)
}

// claim takes the lock, unless another host is running.
func claim(ctx context.Context, h config.Homes) (*os.File, error) {
	if err := private.MkdirAll(h.Store().Dir()); err != nil {
		return nil, fmt.Errorf("create the machine's state directory: %w", err)
	}
	for deadline := time.Now().Add(claimTime); ; {
		lock, err := tryLock(h)
		if !errors.Is(err, errLocked) || time.Now().After(deadline) {
			return lock, err
		}
		if other, err := Of(h).Status(ctx); err == nil {
			return nil, failure.New("", fmt.Errorf("the host is already running, with pid %d", other.PID), "stop it first, with: resonate stop -all")
		}
		if err := timers.Sleep(ctx, pollInterval); err != nil {
			return nil, err
		}
	}
}

// watchLock returns an error when the lock file has been removed, with the state directory. A second host could then
// start, and commands would not find this one.
func watchLock(ctx context.Context, lock *os.File) error {
	for timers.Sleep(ctx, timers.UntilTick(periodicInterval)) == nil {
		if pathwatch.Missing(lock.Name()) {
			return fatal{fmt.Errorf("the host's lock %s was removed", lock.Name())}
		}
	}
	return nil
}
