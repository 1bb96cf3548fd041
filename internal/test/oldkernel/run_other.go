//go:build !linux

package main

import "errors"

func run(string, bool, []string) error { return errors.New("only Linux has seccomp filters") }
