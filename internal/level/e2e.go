//go:build e2e

package level

func init() { e2e = true }
