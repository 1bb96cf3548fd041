//go:build soak

package level

func init() { name = "soak" }
