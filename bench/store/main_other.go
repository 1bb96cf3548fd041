//go:build !linux

package main

import (
	"fmt"
	"os"
)

func main() {
	fmt.Fprintln(os.Stderr, "store: this benchmark needs Linux")
	os.Exit(1)
}
