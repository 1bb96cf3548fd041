//go:build !linux

package main

import (
	"context"
	"os/exec"
)

// inPrivateNetwork returns nil: only Linux has network namespaces.
func inPrivateNetwork(context.Context, []string) *exec.Cmd { return nil }

func raiseLoopback() error { return nil }
