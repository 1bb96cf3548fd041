//go:build unix

package main

import (
	"fmt"
	"os"
	"strconv"
	"time"
)

// memoryPoll is the time between two samples of the memory.
const memoryPoll = 25 * time.Millisecond

// watchMemory samples the resident memory of all descendants of this program, until end is called. That returns the
// highest sum in bytes, or 0 without /proc. The kernel's own peak is lost when a process behind sshd exits.
func watchMemory() (end func() int64) {
	result := make(chan int64)
	go func() { // ends when end has taken the result
		ticker := time.NewTicker(memoryPoll)
		defer ticker.Stop()
		var peak int64
		var known map[int]bool
		for {
			select {
			case result <- peak:
				return
			case <-ticker.C:
				known = classify(known)
				peak = max(peak, resident(known))
			}
		}
	}()
	return func() int64 { return <-result }
}

// classify returns for each process whether it descends from this one. It reads only those that are not known.
func classify(known map[int]bool) map[int]bool {
	all := make(map[int]bool, len(known))
	var descends func(pid int) bool
	descends = func(pid int) bool {
		if is, ok := known[pid]; ok {
			return is
		}
		s, ok := readStat(pid)
		return ok && (s.parent == os.Getpid() || descends(s.parent))
	}
	entries, _ := os.ReadDir("/proc") // without it, memory is not measured
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			all[pid] = descends(pid)
		}
	}
	return all
}

// resident returns the resident memory of the chosen processes, in bytes: proc_pid_statm(5).
func resident(processes map[int]bool) (sum int64) {
	for pid, chosen := range processes {
		if !chosen {
			continue
		}
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid)) // it may have ended
		var size, pages int64
		_, _ = fmt.Sscan(string(text), &size, &pages)
		sum += pages * int64(os.Getpagesize())
	}
	return sum
}
