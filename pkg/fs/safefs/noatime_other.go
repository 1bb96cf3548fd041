//go:build !linux

package safefs

const oNoATime = 0
