//go:build soak

package level

func init() { soak = true }
