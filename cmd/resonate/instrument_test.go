package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"resonate/internal/engine/replica"
	"resonate/pkg/fs/safefs"
)

// Environment variables by which a test instruments a daemon.
const (
	envFault  = "RESONATE_TEST_FAULT"  // LABEL:N:kill, :hang, :EIO or :ENOSPC: at the N-th time that LABEL is reached
	envLabels = "RESONATE_TEST_LABELS" // a file to which each label is appended once
	envBoot   = "RESONATE_TEST_BOOT"   // the boot ID
	envStall  = "RESONATE_TEST_STALL"  // a file: while it exists, the daemon answers no request for contents
	envClosed = "RESONATE_TEST_CLOSED" // a file: while it exists, no folder gets opened
	envEnd    = "RESONATE_TEST_END"    // a duration: how long a daemon that stops may take to save its state
)

// optionsFile, if it exists in the home directory, gets the options with which the last node was opened.
const optionsFile = "node-options"

func writeOptions(o *replica.Options) error {
	path := filepath.Join(os.Getenv("HOME"), optionsFile)
	if _, err := os.Stat(path); err != nil {
		return nil
	}
	text := fmt.Appendf(nil, "Mode=%v HistoryAge=%v HistorySize=%d Burst=%d/%v Policy=%v KeepOwner=%v Lazy=%v CacheSize=%d",
		o.Mode, o.HistoryAge, o.HistorySize, o.Burst.Files, o.Burst.Share, o.Policy, o.KeepOwner, o.Lazy, o.CacheSize)
	return os.WriteFile(path, fmt.Appendf(text, " FileMode=%o DirMode=%o", o.Modes.File, o.Modes.Dir), 0o600)
}

// instrumentFromEnv makes a daemon fail, or die, where the test that started it wants it to.
func instrumentFromEnv(o *replica.Options) error {
	awaitRemoval(os.Getenv(envClosed))
	o.BootID = os.Getenv(envBoot)
	if limit, err := time.ParseDuration(os.Getenv(envEnd)); err == nil {
		o.EndTime = limit
	}
	if err := writeOptions(o); err != nil {
		return err
	}
	if stall := os.Getenv(envStall); stall != "" {
		o.Fault = func(l safefs.Label) error {
			if l == "serve" {
				awaitRemoval(stall)
			}
			return nil
		}
	}
	spec, list := os.Getenv(envFault), os.Getenv(envLabels)
	if spec == "" && list == "" {
		return nil
	}
	f := fault{seen: make(map[safefs.Label]int), list: list}
	if spec != "" {
		label, rest, _ := strings.Cut(spec, ":")
		count, how, _ := strings.Cut(rest, ":")
		n, err := strconv.Atoi(count)
		if err != nil {
			return fmt.Errorf("read %s=%s: %w", envFault, spec, err)
		}
		errs := map[string]error{"kill": nil, "hang": errHang, "EIO": syscall.EIO, "ENOSPC": syscall.ENOSPC}
		var ok bool
		if f.err, ok = errs[how]; !ok {
			return fmt.Errorf("read %s=%s: %q is no way to fail", envFault, spec, how)
		}
		f.label, f.n = safefs.Label(label), n
	}
	o.Fault = f.at
	return nil
}

// awaitRemoval returns when there is no such file.
func awaitRemoval(file string) {
	for _, err := os.Stat(file); err == nil; _, err = os.Stat(file) {
		time.Sleep(20 * time.Millisecond)
	}
}

// A fault counts the labels that are reached, and acts at one of them.
type fault struct {
	mu    sync.Mutex
	seen  map[safefs.Label]int
	list  string
	label safefs.Label
	n     int
	err   error // nil: the process exits as by kill -9; errHang: the goroutine hangs at the label
}

func (f *fault) at(l safefs.Label) error {
	err := f.reached(l)
	if errors.Is(err, errHang) {
		select {} // blocks only this goroutine
	}
	return err
}

var errHang = errors.New("hang here")

func (f *fault) reached(l safefs.Label) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.seen[l]++
	if f.seen[l] == 1 && f.list != "" {
		if err := appendLine(f.list, string(l)); err != nil {
			return err
		}
	}
	if l != f.label || f.seen[l] != f.n {
		return nil
	}
	if f.err == nil {
		if self, err := os.FindProcess(os.Getpid()); err == nil {
			_ = self.Kill()
		}
		select {} // the signal is on its way: nothing more may happen
	}
	return fmt.Errorf("fault asked for at %s: %w", l, f.err)
}

func appendLine(name, line string) error {
	f, err := os.OpenFile(name, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(line + "\n")
	return errors.Join(err, f.Close())
}
