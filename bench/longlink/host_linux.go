package main

import (
	"fmt"
	"os"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"

	"resonate/bench/link"
)

// A host is a network namespace whose only connection is a TUN device.
type host struct {
	address string
	device  *os.File
	calls   chan func() // run on the one thread that is in the namespace
}

const (
	deviceName = "far0"
	netmask    = "\xff\xff\xff\x00"
)

// newHost makes a host with an address. Its thread, and so the namespace, stays until the program ends.
func newHost(address [4]byte) (*host, error) {
	h := &host{address: fmt.Sprintf("%d.%d.%d.%d", address[0], address[1], address[2], address[3]), calls: make(chan func())}
	made := make(chan error)
	go func() { // its thread is in another network: it ends with the program
		runtime.LockOSThread()
		err := h.enter(address)
		made <- err
		if err != nil {
			return
		}
		for call := range h.calls {
			call()
		}
	}()
	if err := <-made; err != nil {
		return nil, fmt.Errorf("make a network of its own: %w (this needs root, and /dev/net/tun)", err)
	}
	return h, nil
}

// in runs f in the network of the host. Sockets and processes that f creates stay in that network.
func (h *host) in(f func() error) error {
	result := make(chan error)
	h.calls <- func() { result <- f() }
	return <-result
}

func (h *host) enter(address [4]byte) error {
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("unshare: %w", err)
	}
	device, err := link.NewDevice(deviceName)
	if err != nil {
		return err
	}
	if err := setUp(address); err != nil {
		device.Close()
		return err
	}
	h.device = device
	return nil
}

// setUp sets the address of the device, and brings it up: netdevice(7).
func setUp(address [4]byte) error {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(socket)
	for _, name := range []string{"lo", deviceName} {
		if err := raise(socket, name, address); err != nil {
			return fmt.Errorf("raise %s: %w", name, err)
		}
	}
	return nil
}

func raise(socket int, name string, address [4]byte) error {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return err
	}
	if name == deviceName {
		for _, set := range []struct {
			request uint
			address []byte
		}{{unix.SIOCSIFADDR, address[:]}, {unix.SIOCSIFNETMASK, []byte(netmask)}} {
			if err := request.SetInet4Addr(set.address); err != nil {
				return err
			}
			if err := unix.IoctlIfreq(socket, set.request, request); err != nil {
				return err
			}
		}
	}
	request.SetUint16(unix.IFF_UP | unix.IFF_RUNNING)
	return unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, request)
}

// congestionControl sets the host's TCP congestion control, unless name is empty, and returns the current one: tcp(7).
func (h *host) congestionControl(name string) (string, error) {
	const setting = "/proc/sys/net/ipv4/tcp_congestion_control"
	var text []byte
	err := h.in(func() (err error) {
		if name != "" {
			if err = os.WriteFile(setting, []byte(name), 0o644); err != nil {
				return err
			}
		}
		text, err = os.ReadFile(setting)
		return err
	})
	if err != nil {
		return "", fmt.Errorf("congestion control %q: %w", name, err)
	}
	return strings.TrimSpace(string(text)), nil
}
