//go:build unix && !linux

package main

import (
	"context"
	"errors"
	"os/exec"
)

// inPrivateNetwork returns nil: only Linux has network namespaces.
func inPrivateNetwork(context.Context, []string) *exec.Cmd { return nil }

// inNewNetwork returns a command that fails to start.
func inNewNetwork(string) *exec.Cmd { return &exec.Cmd{Err: errors.ErrUnsupported} }

func raiseLoopback() error { return nil }
