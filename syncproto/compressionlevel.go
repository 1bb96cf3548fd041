package syncproto

import "time"

// A Line is the network beneath a stream. Serve uses a stream that implements it, and a Conn its field Line.
type Line interface {
	// Backlog returns how many written bytes wait for the network, and the bytes a second at which they leave. The rate
	// is 0 unless it was measured lately, perhaps during the writes of another stream.
	Backlog() (bytes, rate int64, known bool)
}

// A level says how hard a stream is compressed. Each takes about twice the processor time of the one before.
type level int

const (
	levelOff level = iota
	levelFastest
	levelDefault
	levelBetter
)

// waits has the range of waiting times in which each level is kept. The ranges overlap, because a change of the level
// costs the context.
var waits = [...]struct{ least, most time.Duration }{
	levelOff:     {0, 4 * time.Millisecond},
	levelFastest: {time.Millisecond, 20 * time.Millisecond},
	levelDefault: {5 * time.Millisecond, 100 * time.Millisecond},
	levelBetter:  {40 * time.Millisecond, time.Second},
}

const (
	waitWrites = 8 // writes over which the waiting time is averaged

	// A line below slowRate, in bytes a second, gets at least levelFastest even while it is not full. That takes a
	// fraction of a processor, and leaves the line to others. A measurement counts for slowTime.
	slowRate = 25e6
	slowTime = 30 * time.Second
	// Below verySlowRate a line gets levelBetter. The waiting time does not show that need: senders keep it short.
	verySlowRate = 8e6

	firstBytes = 2 << 20 // that a stream compresses while the rate is unknown: buffers hide a slow line

	// Data that shrinks to 1/richGain is always compressed. That is fast, and leaves little to encrypt and send.
	richGain = 8

	packGain  = 16      // data counts as incompressible unless it shrinks by 1/packGain
	skipAfter = 1 << 20 // bytes of incompressible data in a row, after which only samples are compressed
	maxSkip   = 4 << 20 // bytes between two such samples
)

// A levelTuner chooses the level of one stream by which is scarcer, line or processor. While written bytes wait for the
// line, there is time to compress harder. When they do not, the line is waiting for the processor.
type levelTuner struct {
	level level
	wait  time.Duration // moving average

	rate     int64     // of the line while it was full
	measured time.Time // when that last was

	in, out int // bytes before and after compression; older ones count less

	tried          int // bytes compressed, up to firstBytes
	incompressible int // bytes in a row
	skip           int // bytes to send before the next sample
}

func newEffort() levelTuner { return levelTuner{level: levelDefault} }

// next returns the level for the next n bytes.
func (e *levelTuner) next(n int) level {
	if e.skip > 0 {
		e.skip -= n
		return levelOff
	}
	return e.level
}

// packed notes that compression has turned n bytes into size bytes.
func (e *levelTuner) packed(n, size int) {
	e.tried = min(e.tried+n, firstBytes)
	e.in, e.out = e.in-e.in/waitWrites+n, e.out-e.out/waitWrites+size
	if size <= n-n/packGain {
		e.incompressible = 0
	} else if e.incompressible += n; e.incompressible >= skipAfter {
		e.skip = min(e.incompressible/2, maxSkip)
	}
}

// waited notes that a write has found backlog bytes waiting for a line that carries rate bytes a second.
func (e *levelTuner) waited(backlog, rate int64, now time.Time) {
	var d time.Duration
	switch {
	case rate > 0:
		d = time.Duration(backlog) * time.Second / time.Duration(rate)
	case backlog >= minBurst:
		// Do not fill the buffers with plain data while the rate is being measured. This ends with the backlog, or a
		// fast line would never be full for long enough.
		d = waits[levelFastest].least
		e.level, e.wait = max(e.level, levelFastest), max(e.wait, d)
	}
	if d > waits[levelOff].most || backlog == 0 && rate > 0 {
		e.rate, e.measured = rate, now
	}
	e.wait += (min(d, waits[levelBetter].most) - e.wait) / waitWrites
	switch w := waits[e.level]; {
	case e.wait < w.least:
		e.level--
	case e.wait > w.most:
		e.level++
	}
	switch known := now.Sub(e.measured) < slowTime; {
	case known && e.rate < verySlowRate:
		e.level = levelBetter
	case known && e.rate < slowRate:
		e.level = max(e.level, levelFastest)
	case !known && e.tried < firstBytes:
		e.level = max(e.level, levelDefault)
	}
	if e.in > richGain*e.out {
		e.level = max(e.level, levelFastest)
	}
	if e.incompressible >= skipAfter { // samples need no more
		e.level = min(e.level, levelFastest)
	}
}

// wrote is waited for a line that cannot be measured, such as that of an ssh process. The time of a write says little:
// buffers hide a slow line, and a busy processor looks like one. So it chooses only between the two cheap levels.
func (e *levelTuner) wrote(took time.Duration) {
	e.wait += (min(took, waits[levelBetter].most) - e.wait) / waitWrites
	switch {
	case e.wait > waits[levelFastest].most && e.incompressible < skipAfter:
		e.level = levelDefault
	case e.wait < waits[levelDefault].least, e.incompressible >= skipAfter:
		e.level = levelFastest
	}
}
