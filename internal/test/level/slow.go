//go:build slow && !e2e && !soak

package level

func init() { name = "slow" }
