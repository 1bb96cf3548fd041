//go:build !linux || portable

package safefs

const oNoATime = 0
