package web

import (
	"runtime"

	"golang.org/x/sys/windows"
)

// launch starts the browser. Other users cannot read command lines here, so it gets the link itself, and there is
// nothing to remove.
func launch(link string) (remove func(), err error) {
	address, err := windows.UTF16PtrFromString(link)
	if err != nil {
		return nil, errNoBrowser(err)
	}
	runtime.LockOSThread() // ShellExecute may use COM, which is set up for each thread
	defer runtime.UnlockOSThread()
	if windows.CoInitializeEx(0, windows.COINIT_APARTMENTTHREADED|windows.COINIT_DISABLE_OLE1DDE) == nil {
		defer windows.CoUninitialize()
	}
	if err := windows.ShellExecute(0, nil, address, nil, nil, windows.SW_SHOWNORMAL); err != nil {
		return nil, errNoBrowser(err)
	}
	return func() {}, nil
}
