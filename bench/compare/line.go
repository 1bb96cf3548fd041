//go:build unix

package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// A line joins this program's network namespace to a second one. The tool runs for folder a at the near end, and for
// folder b at the remote end. A nil line is the loopback interface.
type line struct {
	shape
	anchor *exec.Cmd // keeps the remote namespace alive until its input is closed
	hangUp func() error
	unplug func() error // removes the devices; nil if there are none
}

// A shape is the speed of a line. The zero shape needs no line.
type shape struct {
	rate   int           // Mbit/s in each direction; 0: unlimited
	bucket string        // the token bucket of a limited rate
	delay  time.Duration // of a round trip
}

// The ends of a line. The addresses are reserved for benchmarks (RFC 2544), and exist only in the two namespaces.
const (
	lineDevice    = "line"
	nearAddress   = "198.18.0.1"
	remoteAddress = "198.18.0.2"
)

// The token buckets of lines, as tc-tbf(8) takes them. The burst adds to the queue, so a slow line has a small one.
const (
	fastBucket = "burst 256k latency 20ms"
	slowBucket = "burst 32k latency 30ms"
)

// newLine makes a line, which is nil for the zero shape. This program must be in its private network namespace.
func newLine(ctx context.Context, s shape) (*line, error) {
	if s == (shape{}) {
		return nil, nil
	}
	l := &line{shape: s, anchor: inNewNetwork("cat")}
	input, err := l.anchor.StdinPipe()
	if err == nil {
		l.hangUp, err = input.Close, l.anchor.Start()
	}
	if err != nil {
		return nil, fmt.Errorf("make a network namespace: %w", err)
	}
	if err := l.connect(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("make a line, which needs iproute2 and nsenter: %w", err), l.close())
	}
	return l, nil
}

// connect makes both devices here, moves one to the remote end, and sets them up.
func (l *line) connect(ctx context.Context) (err error) {
	const other = lineDevice + "-rem"
	if l.delay > 0 {
		l.unplug, err = delayedDevices(lineDevice, other, l.delay)
	} else {
		l.unplug, err = directDevices(ctx, lineDevice, other)
	}
	if err != nil {
		return err
	}
	setup := []string{
		"ip address add ADDRESS/24 dev " + lineDevice,
		"ip link set " + lineDevice + " txqueuelen 10000 up", // a TUN device drops what exceeds its queue
		"ip link set lo up",
	}
	if l.rate > 0 {
		setup = append(setup, fmt.Sprintf("tc qdisc add dev %s root tbf rate %dmbit %s", lineDevice, l.rate, l.bucket))
	}
	commands := [][]string{{"ip", "link", "set", other, "netns", strconv.Itoa(l.anchor.Process.Pid), "name", lineDevice}}
	for _, c := range setup {
		commands = append(commands, strings.Fields(strings.Replace(c, "ADDRESS", nearAddress, 1)),
			l.atRemoteEnd(strings.Fields(strings.Replace(c, "ADDRESS", remoteAddress, 1))...))
	}
	for _, c := range commands {
		if err := runCommand(ctx, c...); err != nil {
			return err
		}
	}
	return nil
}

// directDevices makes two network devices that the kernel joins, without a delay.
func directDevices(ctx context.Context, a, b string) (remove func() error, err error) {
	if err := runCommand(ctx, "ip", "link", "add", a, "type", "veth", "peer", "name", b); err != nil {
		return nil, err
	}
	return func() error { return runCommand(context.WithoutCancel(ctx), "ip", "link", "delete", a) }, nil
}

// close removes the line.
func (l *line) close() (err error) {
	if l == nil {
		return nil
	}
	if l.unplug != nil { // the kernel would remove a device with the namespace, but too late for the next line
		err = l.unplug()
	}
	return errors.Join(err, l.hangUp(), l.anchor.Wait())
}

// near returns the address of the near end.
func (l *line) near() string {
	if l == nil {
		return "127.0.0.1"
	}
	return nearAddress
}

// remote returns the address of the remote end.
func (l *line) remote() string {
	if l == nil {
		return "127.0.0.1"
	}
	return remoteAddress
}

// atRemoteEnd returns a command line that runs command at the remote end.
func (l *line) atRemoteEnd(command ...string) []string {
	if l == nil {
		return command
	}
	return append([]string{"nsenter", "--net", "--target", strconv.Itoa(l.anchor.Process.Pid)}, command...)
}

// lineTraffic returns the bytes that have crossed the line, in both directions.
func lineTraffic() (int64, bool) {
	received, sent, err := readDevice(lineDevice)
	return received + sent, err == nil
}

// overLine returns a workload that fills one folder, and times the first sync over a line.
func overLine(name, title string, fill func(ctx context.Context, s *series, dir string) error) workload {
	return workload{name: name, needs: updates, line: true, run: func(ctx context.Context, s *series, p *pair) error {
		if err := fill(ctx, s, p.a); err != nil {
			return err
		}
		return s.syncOnce(ctx, p, fmt.Sprintf("%s, %d Mbit/s", title, p.line.rate), true)
	}}
}

// makeJSON writes n JSON files of 70 to 1,300 bytes that resemble each other.
func makeJSON(top string, n int) error {
	type item struct {
		Name  string   `json:"name"`
		Price int      `json:"price"`
		Tags  []string `json:"tags"`
	}
	for i := range n {
		dir := filepath.Join(top, strconv.Itoa(i/filesPerDirectory))
		if i%filesPerDirectory == 0 {
			if err := os.Mkdir(dir, 0o755); err != nil {
				return err
			}
		}
		items := make([]item, i%20+1)
		for j := range items {
			items[j] = item{fmt.Sprint("item ", i*j), j * 7 % 100, []string{"new", "sale"}}
		}
		text, err := json.Marshal(map[string]any{"id": i, "items": items})
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, fmt.Sprintf("%d.json", i)), text, 0o644)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// makeLog writes a web server's log of three million lines, about 250 MiB.
func makeLog(_ context.Context, s *series, dir string) error {
	f, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		return err
	}
	w, r := bufio.NewWriterSize(f, 1<<20), rand.New(noise(4))
	for i := range 3_000_000 / s.size.shrink {
		fmt.Fprintf(w, "10.0.%d.%d GET /item/%d?page=%d 200 %d Mozilla/5.0 (X11; Linux x86_64) t=%d\n",
			r.IntN(256), r.IntN(256), r.IntN(100_000), r.IntN(20), r.IntN(90_000), i)
	}
	return errors.Join(w.Flush(), f.Close())
}

// makeNoise writes a file of random bytes that the line carries in about four seconds, at most 256 MiB.
func makeNoise(_ context.Context, s *series, dir string) error {
	return makeLarge(filepath.Join(dir, "noise"), min(int64(s.size.rate)<<19, 256<<20)/int64(s.size.shrink))
}
