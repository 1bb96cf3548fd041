package link

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// A device passes TCP data before segmentation, with a virtio header that says how to segment it. Otherwise copying
// small packets would dominate the measurement.
const (
	offloadHeader = 10 // bytes: struct virtio_net_hdr
	offloadCSum   = 1  // TUN_F_CSUM
	offloadTSO4   = 2  // TUN_F_TSO4
)

// NewDevice makes a TUN device in the network namespace of the calling thread. The packets that programs send through
// it are read from the file, and those written to the file are delivered to them. Closing the file removes the device.
func NewDevice(name string) (*os.File, error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("open /dev/net/tun: %w", err)
	}
	if err := attach(fd, name); err != nil {
		unix.Close(fd)
		return nil, fmt.Errorf("make the TUN device %s: %w", name, err)
	}
	return os.NewFile(uintptr(fd), name), nil
}

func attach(fd int, name string) error {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI | unix.IFF_VNET_HDR)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return err
	}
	return unix.IoctlSetInt(fd, unix.TUNSETOFFLOAD, offloadCSum|offloadTSO4)
}
