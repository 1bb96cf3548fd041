//go:build !linux

package beneath

const oNoATime = 0
