// Package winfs has the rules for files on Windows that safefs and durable share: how to open one, how long to wait
// while it is in use, and what it means if a directory cannot be flushed.
package winfs

import (
	"sync"
	"time"

	"resonate/pkg/timers"
)

const (
	// maxWait is how long Retry waits. A virus scanner or an indexer holds a new file for less.
	maxWait = 2 * time.Second
	// shortTimeout is how long it waits for a name that stayed in use the last time. A program may hold a file for
	// hours, and other work waits meanwhile.
	shortTimeout = 100 * time.Millisecond
	// memory is how long a name that stayed in use is remembered, and maxHeld how many are.
	memory  = 10 * time.Minute
	maxHeld = 4096
)

// held has the names for which Retry has given up, and when it last did.
var held = struct {
	sync.Mutex
	at map[string]time.Time
}{at: make(map[string]time.Time)}

// Retry calls do until its error is not one for which inUse is true, for at most two seconds. The name stands for the
// file.
func Retry(name string, inUse func(error) bool, do func() error) error {
	err := do()
	if err == nil || !inUse(err) {
		return err
	}
	deadline := time.Now().Add(maxWaitFor(name))
	var pause timers.Backoff
	for time.Now().Before(deadline) {
		time.Sleep(min(pause.Next(time.Millisecond, shortTimeout), time.Until(deadline)))
		if err = do(); err == nil || !inUse(err) {
			return err
		}
	}
	held.Lock()
	defer held.Unlock()
	if len(held.at) >= maxHeld {
		clear(held.at)
	}
	held.at[name] = time.Now()
	return err
}

func maxWaitFor(name string) time.Duration {
	held.Lock()
	defer held.Unlock()
	at, ok := held.at[name]
	delete(held.at, name)
	if ok && time.Since(at) < memory {
		return shortTimeout
	}
	return maxWait
}
