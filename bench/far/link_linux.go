package main

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"sync"
	"time"
)

// A line is one direction of the link between two hosts. Packets are sent in order at the line's rate, and arrive after
// its delay. Waiting packets are queued, as in a router before a slow link, and dropped if the queue is full.
type line struct {
	delay time.Duration
	rate  int64   // bits per second; 0 means unlimited
	queue int64   // capacity in bytes
	loss  float64 // the fraction of packets that are lost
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

// carry moves packets until from is closed or ends.
func (l *line) carry(from io.Reader, to io.Writer) error {
	flying := make(chan packet, maxInFlight)
	var landing sync.WaitGroup
	landing.Go(func() {
		for p := range flying {
			time.Sleep(time.Until(p.due))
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
		if l.queueFull(free.Sub(now), n) || l.loss > 0 && rand.Float64() < l.loss {
			packetBuffers.Put(buffer)
			continue
		}
		if l.rate > 0 {
			free = free.Add(time.Duration(int64(n) * 8 * int64(time.Second) / l.rate))
		}
		flying <- packet{buffer, n, free.Add(l.delay)}
	}
}

// queueFull reports whether the queue, which takes the time queued to drain, has no room for n bytes.
func (l *line) queueFull(queued time.Duration, n int) bool {
	return l.rate > 0 && int64(queued.Seconds()*float64(l.rate)/8)+int64(n) > l.queue
}
