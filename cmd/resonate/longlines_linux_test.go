package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// spread moves the machines to one switch for each site, and joins these by lines over a distance. Not all kernels
// have netem, so this process carries the frames, from a TAP device on each switch to those on the others.
func (w *network) spread(sites [][]int, apart distance) {
	w.t.Helper()
	var taps []*os.File
	for site, machines := range sites {
		name := fmt.Sprintf("%s-%c", w.name, 'a'+site)
		taps = append(taps, w.openTap(name))
		script := fmt.Sprintf("set -e\nip link set %s netns %s-s\nip -n %[2]s-s -batch - <<END\n", name, w.name) +
			fmt.Sprintf("link add site%d up type bridge\nlink set %s master site%[1]d up\n", site, name)
		for _, i := range machines {
			script += fmt.Sprintf("link set port%d master site%d\n", i, site)
		}
		w.sh(script + "END\n")
	}
	var lines sync.WaitGroup
	for i, tap := range taps {
		lines.Go(func() { carryFrames(tap, slices.Delete(slices.Clone(taps), i, i+1), apart) })
	}
	w.t.Cleanup(func() {
		for _, tap := range taps {
			tap.Close()
		}
		lines.Wait()
	})
}

// openTap makes a device that hands over TCP before it is cut into segments.
func (w *network) openTap(name string) *os.File {
	w.t.Helper()
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	request, badName := unix.NewIfreq(name)
	if err := errors.Join(err, badName); err != nil {
		w.t.Fatal(err)
	}
	request.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI | unix.IFF_VNET_HDR)
	err = errors.Join(unix.IoctlIfreq(fd, unix.TUNSETIFF, request), unix.IoctlSetInt(fd, unix.TUNSETOFFLOAD, unix.TUN_F_CSUM|unix.TUN_F_TSO4))
	if err != nil {
		w.t.Fatal(err)
	}
	return os.NewFile(uintptr(fd), name)
}

// maxQueued is how long a frame may wait for a line with a limited rate. Beyond that it is dropped, as by a router.
const maxQueued = 250 * time.Millisecond

// carryFrames returns when from is closed.
func carryFrames(from *os.File, to []*os.File, apart distance) {
	type frame struct {
		due  time.Time
		data []byte
	}
	flying := make(chan frame, 1<<14)
	go func() {
		defer close(flying)
		buf, up := make([]byte, 128<<10), uplink{rate: apart.rate}
		for n, err := from.Read(buf); err == nil; n, err = from.Read(buf) {
			if time.Until(up.send(0)) < maxQueued {
				flying <- frame{up.send(n).Add(apart.rtt / 2), slices.Clone(buf[:n])}
			}
		}
	}()
	for f := range flying {
		pause(time.Until(f.due))
		for _, tap := range to {
			_, _ = tap.Write(f.data) // a switch drops packets for other sites
		}
	}
}
