//go:build !linux

package kernel

var running gaps
