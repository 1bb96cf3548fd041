//go:build lockstep

package lockstep

import "runtime"

func init() {
	patched = &additions{seed: runtime.LockstepSeed, enter: runtime.LockstepEnter, current: runtime.LockstepCurrent}
}
