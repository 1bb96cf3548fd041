package portmap

import (
	"context"
	"encoding/binary"
	"net"
	"unsafe"

	"golang.org/x/sys/windows"
)

var sendARP = windows.NewLazySystemDLL("iphlpapi.dll").NewProc("SendARP")

// hardwareAddress returns that of a router if the system knows it, or else "".
func hardwareAddress(_ context.Context, r router) string {
	var found [8]byte
	size := uint32(len(found))
	to, from := binary.NativeEndian.Uint32(r.addr.AsSlice()), binary.NativeEndian.Uint32(r.local.AsSlice())
	code, _, _ := sendARP.Call(uintptr(to), uintptr(from),
		uintptr(unsafe.Pointer(&found)), uintptr(unsafe.Pointer(&size)))
	if code != 0 || size != 6 {
		return ""
	}
	return net.HardwareAddr(found[:size]).String()
}
