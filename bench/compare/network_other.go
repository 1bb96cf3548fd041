//go:build unix && !linux

package main

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"time"
)

// inPrivateNetwork returns nil: only Linux has network namespaces.
func inPrivateNetwork(context.Context, []string) *exec.Cmd { return nil }

// inNewNetwork returns a command that fails to start.
func inNewNetwork(string) *exec.Cmd { return &exec.Cmd{Err: errors.ErrUnsupported} }

func delayedDevices(_, _ string, _ time.Duration) (func() error, error) {
	return nil, errors.ErrUnsupported
}

func raiseLoopback() error { return nil }

// readUnseen opens a file for reading. Only Linux can leave its access time alone.
const readUnseen = os.O_RDONLY
