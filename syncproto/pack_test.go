package syncproto

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"net"
	"reflect"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A slowConn takes its time for each byte that is written.
type slowConn struct {
	net.Conn
	perByte time.Duration
	written atomic.Int64
}

func (c *slowConn) Write(b []byte) (int, error) {
	time.Sleep(c.perByte * time.Duration(len(b)))
	c.written.Add(int64(len(b)))
	return c.Conn.Write(b)
}

// similarFile returns the i-th of some small files. None is compressible by itself, but they hardly differ.
func similarFile(i int) []byte { return fmt.Append(randomData(1, 2000), i) }

func TestBlocksAreCompressed(t *testing.T) {
	var text []byte
	for i := 0; len(text) < 600<<10; i++ {
		text = fmt.Appendf(text, "line %d of a text that says the same again and again\n", i*i)
	}
	var similar [][]byte
	for i := range 500 {
		similar = append(similar, similarFile(i))
	}
	for _, row := range []struct {
		name        string
		files       [][]byte
		plain       bool
		least, most int // bytes sent, in percent
	}{
		{name: "text", files: [][]byte{text}, least: 1, most: 25},
		{name: "text for a peer on this machine", files: [][]byte{text}, plain: true, least: 100, most: 101},
		{name: "noise", files: [][]byte{randomData(1, 2<<20)}, least: 100, most: 101},
		{name: "similar files", files: similar, least: 1, most: 10},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				src, all := newMemSource(), bytes.Join(row.files, nil)
				var wants []Want
				for i, data := range row.files {
					wants = append(wants, src.add(t, fmt.Sprint(i), data)...)
				}
				a, b := net.Pipe()
				conn := &slowConn{Conn: b, perByte: 10 * time.Microsecond}
				served := make(chan error, 1)
				go func() { served <- Serve(conn, src) }()
				f := NewFetcher(a)
				f.Plain = row.plain
				// The context continues, is dropped by the requester alone, and is dropped by both.
				between := []func(){func() {}, func() { f.kept = nil }, func() { time.Sleep(2 * burstPause) }, func() {}}
				for i, then := range between {
					var got []byte
					err := f.Blocks(wants, func(_ int, data []byte, err error) error {
						got = append(got, data...)
						return err
					})
					if err != nil || !bytes.Equal(got, all) {
						t.Errorf("call %d: got %d of %d bytes, %v", i, len(got), len(all), err)
					}
					then()
				}
				time.Sleep(2 * burstPause)
				if n := encodersUsed.Load(); n != 0 || f.resume() {
					t.Errorf("at rest, the server keeps %d encoders, or the requester a context", n)
				}
				f.Close()
				<-served
				if p := int(conn.written.Load()) * 100 / len(between) / len(all); p < row.least || p > row.most {
					t.Errorf("%d%% of the bytes were sent, want %d to %d", p, row.least, row.most)
				}
			})
		})
	}
}

func TestAnnouncementsAreCompressed(t *testing.T) {
	for _, row := range []struct {
		name          string
		files         int
		packed, plain bool
		least, most   int // bytes sent, in percent
	}{
		{name: "many files", files: 500, packed: true, least: 1, most: 15},
		{name: "a few", files: 10, packed: true, least: 100, most: 110},
		{name: "for the store", files: 500, least: 100, most: 110},
		{name: "for a peer on this machine", files: 500, packed: true, plain: true, least: 100, most: 110},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, b := net.Pipe()
				from, to := NewConn(&slowConn{Conn: a, perByte: 20 * time.Microsecond}), NewConn(b)
				defer from.Close()
				defer to.Close()
				from.Plain = func() bool { return row.plain }
				pass := func(from, to *Conn, m Message) {
					t.Helper()
					if err := from.Send(m); err != nil {
						t.Fatal(err)
					}
					if got, err := to.Receive(); err != nil || !reflect.DeepEqual(got, m) {
						t.Fatalf("got %.100v, %v; want %.100v", got, err, m)
					}
				}
				pass(to, from, &Hello{Node: node(2), Packed: row.packed})
				pass(from, to, &Hello{Node: node(1)})
				size := 0
				for range 2 { // bursts
					for i := range row.files {
						data := similarFile(i)
						size += len(data)
						entry := fileEntry(hash(1), int64(len(data)), 1)
						pass(from, to, &Announcements{List: []Announcement{{Path: fmt.Sprint(i), Entry: entry, Data: data}}})
						pass(from, to, &Expand{Seq: 1}) // too short to be compressed
					}
					time.Sleep(2 * burstPause)
					pass(from, to, &Expand{Seq: 1})
					if n := encodersUsed.Load(); n != 0 || to.reader.inflater != nil {
						t.Errorf("at rest, the sender keeps %d encoders, or the receiver a context", n)
					}
				}
				synctest.Wait()
				if p := int(from.Counts().BytesSent) * 100 / size; p < row.least || p > row.most {
					t.Errorf("%d%% of the bytes were sent, want %d to %d", p, row.least, row.most)
				}
			})
		})
	}
}

func TestEncodersAreLimited(t *testing.T) {
	frame := frames(&BlockReply{Status: OK, Data: make([]byte, minBurst)})
	for range maxContexts + 2 {
		var stream bytes.Buffer
		p := newPacker(&stream, maxBlockFrame)
		defer p.rest()
		p.effort.level = levelFastest
		r := newFrameReader(&stream)
		for range 2 {
			if err := p.write(frame, true); err != nil {
				t.Fatal(err)
			}
			if got, err := r.nextUnpacked(maxBlockFrame); err != nil || len(got) < minBurst || !bytes.HasSuffix(frame, got) {
				t.Fatalf("got %d bytes, %v; want the frame", len(got), err)
			}
		}
	}
	if n := encodersUsed.Load(); n > maxContexts {
		t.Errorf("%d encoders are kept, want at most %d", n, maxContexts)
	}
}

// TestBareAnnouncementsAreAlwaysCompressed sends many of them over a line that is too fast for compressing contents.
func TestBareAnnouncementsAreAlwaysCompressed(t *testing.T) {
	sent := func(data []byte) (percent int) {
		synctest.Test(t, func(t *testing.T) {
			a, b := net.Pipe()
			c := NewConn(a)
			c.Line = &bufferedLine{perByte: time.Nanosecond}
			c.packs.Store(true)
			c.begun = true
			defer b.Close()
			defer c.Close()
			go io.Copy(io.Discard, b)
			size := 0
			for round := range 1000 {
				m := new(Announcements)
				for i := range 100 {
					path := fmt.Sprint(round, "/", i)
					m.List = append(m.List, Announcement{Path: path, Entry: fileEntry(sha256.Sum256([]byte(path)), 1, 1), Data: data})
				}
				frame, _ := appendFrame(nil, m, MaxFrame)
				if size += len(frame); c.Send(m) != nil {
					t.Fatal("not sent")
				}
				synctest.Wait()
			}
			percent = int(c.Counts().BytesSent) * 100 / size
		})
		return percent
	}
	if bare, full := sent(nil), sent([]byte("x")); bare > 60 || full < 80 {
		t.Errorf("%d%% of the bytes were sent without contents, and %d%% with them", bare, full)
	}
}

// A bufferedLine accepts all writes at once, and carries them at a fixed speed.
type bufferedLine struct {
	perByte time.Duration
	free    time.Time
}

func (l *bufferedLine) Backlog() (bytes, rate int64, known bool) {
	return int64(max(0, time.Until(l.free)) / l.perByte), int64(time.Second / l.perByte), true
}

func (l *bufferedLine) Write(b []byte) (int, error) {
	l.free = time.Now().Add(max(0, time.Until(l.free)) + time.Duration(len(b))*l.perByte)
	return len(b), nil
}

func TestEffortFollowsWhatIsScarce(t *testing.T) {
	if testing.Short() {
		t.Skip("computes for seconds in one goroutine")
	}
	for _, row := range []struct {
		name    string
		perByte time.Duration
		making  time.Duration // a frame
		want    level
	}{
		{"the processor", time.Nanosecond, time.Millisecond, levelOff},
		{"the processor, but the line is slow", 80 * time.Nanosecond, 2 * time.Millisecond, levelFastest},
		{"the line", time.Microsecond, time.Millisecond, levelBetter},
	} {
		synctest.Test(t, func(t *testing.T) {
			line := &bufferedLine{perByte: row.perByte}
			p := newPacker(line, maxBlockFrame)
			defer p.rest()
			p.line = line
			for i := range 200 {
				frame := frames(&BlockReply{Status: OK, Data: append(randomData(uint64(i), 16<<10), make([]byte, 48<<10)...)})
				time.Sleep(row.making)
				if err := p.write(frame, true); err != nil {
					t.Fatal(err)
				}
			}
			if p.effort.level != row.want {
				t.Errorf("scarcer is %s: got level %d, want %d", row.name, p.effort.level, row.want)
			}
		})
	}
}

func TestEffortSamplesIncompressibleData(t *testing.T) {
	const n = 128 << 10
	e := newEffort()
	compressed := func(size int) (percent int) {
		for range 1000 {
			l := e.next(n)
			if l != levelOff {
				percent++
				e.packed(n, size)
			}
			e.waited(1e6, 1e8, time.Now())
		}
		return percent / 10
	}
	if got := compressed(n); got > 10 {
		t.Errorf("%d%% of random data was compressed, want at most 10", got)
	}
	if got := compressed(n / 4); got < 95 {
		t.Errorf("%d%% of the text after it was compressed, want at least 95", got)
	}
}

func TestEffortWhileNothingWaits(t *testing.T) {
	const n = 128 << 10
	for _, row := range []struct {
		name         string
		rate         int64 // as other streams have measured it
		writes, gain int
		want         level
	}{
		{"the first bytes", 0, 10, 4, levelDefault},
		{"the first bytes on a fast line", 100e6, 10, 4, levelOff},
		{"later bytes", 0, 100, 4, levelOff},
		{"later bytes on a slow line", 10e6, 100, 4, levelFastest},
		{"later bytes on a very slow line", 4e6, 100, 4, levelBetter},
		{"very repetitive data", 0, 100, 10, levelFastest},
	} {
		e := newEffort()
		for range row.writes {
			if e.next(n) != levelOff {
				e.packed(n, n/row.gain)
			}
			e.waited(0, row.rate, time.Now())
		}
		if e.level != row.want {
			t.Errorf("%s: got level %d, want %d", row.name, e.level, row.want)
		}
	}
}

func TestEffortCompressesOnlyDuringAnUnmeasuredBacklog(t *testing.T) {
	e := levelTuner{tried: firstBytes}
	for i, step := range []struct {
		backlog int64
		want    level
	}{{0, levelOff}, {minBurst, levelFastest}, {minBurst, levelFastest}, {0, levelOff}} {
		if e.waited(step.backlog, 0, time.Now()); e.level != step.want {
			t.Errorf("write %d: got level %d, want %d", i, e.level, step.want)
		}
	}
}
