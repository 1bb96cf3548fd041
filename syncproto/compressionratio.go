package syncproto

// A gainMeter follows by how much compression has shrunk the latest writes of a stream. The zero value is ready.
type gainMeter struct {
	in, out float64 // bytes before and after; older ones count less
	sent    uint64  // in all
}

// wrote notes a write of n bytes, after which the stream has sent so many in all.
func (m *gainMeter) wrote(n int, sent uint64) {
	const kept = 0.75
	m.in, m.out, m.sent = kept*m.in+float64(n), kept*m.out+float64(sent-m.sent), sent
}

// gain is limited, because the next bytes may not shrink at all.
func (m *gainMeter) gain() float64 { return min(max(m.in/max(m.out, 1), 1), richGain) }

// Gain returns how many queued bytes a byte on the line has lately carried: from 1 to 8.
func (c *Conn) Gain() float64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.gain.gain()
}
