//go:build e2e && !soak

package level

func init() { name = "e2e" }
