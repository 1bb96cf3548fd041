package quorum

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"resonate/internal/test/level"
)

var benchNames = []NodeID{"a", "b", "c", "d", "e"}

// BenchmarkPropose is one command after another; files and pipes of one machine.
func BenchmarkPropose(b *testing.B) {
	for _, nodes := range []int{1, 2, 3} {
		b.Run(fmt.Sprint("nodes=", nodes), func(b *testing.B) {
			n := benchNet(b, nodes)
			l := n.cluster(benchNames[:nodes]...)
			command := make([]byte, 200)
			b.ResetTimer()
			for range b.N {
				propose(b, l, string(command))
			}
		})
	}
}

// BenchmarkProposeAtOnce is 64 proposers at once.
func BenchmarkProposeAtOnce(b *testing.B) {
	n := benchNet(b, 3)
	l := n.cluster(benchNames[:3]...)
	command := make([]byte, 200)
	b.SetParallelism(32)
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if _, _, err := l.Propose(context.Background(), command); err != nil {
				b.Error(err)
			}
		}
	})
}

func BenchmarkVerify(b *testing.B) {
	n := benchNet(b, 3)
	l := n.cluster(benchNames[:3]...)
	b.ResetTimer()
	for range b.N {
		if err := l.Verify(context.Background()); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkIdle measures the CPU time and traffic of three idle nodes, without SSH and TCP.
func BenchmarkIdle(b *testing.B) {
	n := benchNet(b, 3)
	n.cluster(benchNames[:3]...)
	pause(n.pace.activeFor + n.pace.idle)
	for range b.N {
		const span = 20 * time.Second
		n.mu.Lock()
		bytes := n.bytes
		n.mu.Unlock()
		before := level.CPUTime()
		pause(span)
		used := level.CPUTime() - before
		n.mu.Lock()
		bytes = n.bytes - bytes
		n.mu.Unlock()
		b.ReportMetric(used.Seconds()*30/span.Seconds(), "cpu-s/30s")
		b.ReportMetric(float64(bytes)/span.Seconds(), "bytes/s")
	}
}

// BenchmarkFailover measures the time from a leader's death until there is a new one.
func BenchmarkFailover(b *testing.B) {
	n := benchNet(b, 3)
	l := n.cluster(benchNames[:3]...)
	for range b.N {
		b.StopTimer()
		propose(b, l, "x")
		b.StartTimer()
		dead := l.id
		n.mu.Lock()
		var others []NodeID
		for name := range n.nodes {
			if name != dead {
				others = append(others, name)
			}
		}
		n.mu.Unlock()
		n.kill(dead)
		l = n.leader(others...)
		b.StopTimer()
		n.open(dead)
		all := l.machine.all()
		n.agree(all, benchNames[:3]...)
		b.StartTimer()
	}
}

func benchNet(b *testing.B, nodes int) *testNet {
	n := newNet(b)
	n.pace = lan
	dir := b.TempDir()
	for _, name := range benchNames[:nodes] {
		n.nodes[name] = &testNode{net: n, id: name, dir: filepath.Join(dir, string(name)), machine: new(commandList)}
		n.open(name)
		b.Cleanup(func() { n.kill(name) })
	}
	return n
}
