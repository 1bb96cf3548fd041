package metered

import (
	"unsafe"

	"golang.org/x/sys/windows"
)

var connectivityHint = windows.NewLazySystemDLL("iphlpapi.dll").NewProc("GetNetworkConnectivityHint")

// ask asks Windows, which knows the cost from Windows 10 2004 on.
func ask(string) (bool, error) {
	const fixed, variable = 2, 3 // NL_NETWORK_CONNECTIVITY_COST_HINT
	if err := connectivityHint.Find(); err != nil {
		return false, err
	}
	var hint struct{ _, cost, _ int32 }
	if status, _, _ := connectivityHint.Call(uintptr(unsafe.Pointer(&hint))); status != 0 {
		return false, windows.Errno(status)
	}
	return hint.cost == fixed || hint.cost == variable, nil
}
