package link

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// A Line is one direction of the link between two hosts. Packets are sent in order at the line's rate, and arrive after
// its delay. Waiting packets are queued, as in a router before a slow link, and dropped if the queue is full.
type Line struct {
	Delay time.Duration
	Rate  int64   // bits per second; 0 means unlimited
	Queue int64   // capacity in bytes
	Loss  float64 // the fraction of packets that are lost
}

// maxPacket is the most that the kernel passes at a time: an offload header and an unsegmented packet.
const maxPacket = 64<<10 + offloadHeader

// maxInFlight limits the packets in flight on a line. It is more than this machine can send in a second.
const maxInFlight = 1 << 16

var packetBuffers = sync.Pool{New: func() any { return new([maxPacket]byte) }}

type packet struct {
	buffer *[maxPacket]byte
	size   int
	due    time.Time
}

// Join has a line in each direction carry the packets of two devices. stop closes the devices, and returns the errors
// of the lines.
func (l Line) Join(a, b *os.File) (stop func() error) {
	ended := make(chan error)
	go func() { ended <- l.carry(a, b, sleepExactly) }()
	go func() { ended <- l.carry(b, a, sleepExactly) }()
	return func() error { return errors.Join(a.Close(), b.Close(), <-ended, <-ended) }
}

// sleepExactly sleeps in the kernel. Go's timers wake an idle program up to a millisecond late, which would make a
// round trip of 5 ms one of over 6.
func sleepExactly(d time.Duration) {
	left := unix.NsecToTimespec(int64(d))
	for d > 0 && unix.Nanosleep(&left, &left) == unix.EINTR {
	}
}

// carry moves packets until from is closed or ends.
func (l Line) carry(from io.Reader, to io.Writer, sleep func(time.Duration)) error {
	flying := make(chan packet, maxInFlight)
	var landing sync.WaitGroup
	landing.Go(func() {
		for p := range flying {
			sleep(time.Until(p.due))
			_, _ = to.Write(p.buffer[:p.size]) // a packet that the receiver refuses is lost, as on any link
			packetBuffers.Put(p.buffer)
		}
	})
	defer landing.Wait()
	defer close(flying)
	free := time.Now() // when the line will have sent everything that is queued
	for {
		buffer := packetBuffers.Get().(*[maxPacket]byte)
		n, err := from.Read(buffer[:])
		if errors.Is(err, os.ErrClosed) || err == io.EOF {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read from the link: %w", err)
		}
		now := time.Now()
		if free.Before(now) {
			free = now
		}
		if l.queueFull(free.Sub(now), n) || l.Loss > 0 && rand.Float64() < l.Loss {
			packetBuffers.Put(buffer)
			continue
		}
		if l.Rate > 0 {
			free = free.Add(time.Duration(int64(n) * 8 * int64(time.Second) / l.Rate))
		}
		flying <- packet{buffer, n, free.Add(l.Delay)}
	}
}

// queueFull reports whether the queue, which takes the time queued to drain, has no room for n bytes.
func (l Line) queueFull(queued time.Duration, n int) bool {
	return l.Rate > 0 && int64(queued.Seconds()*float64(l.Rate)/8)+int64(n) > l.Queue
}
