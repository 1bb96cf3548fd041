// Package link carries packets between two TUN devices with a delay, for the benchmarks. The kernel's own TCP runs at
// both ends, with windows and slow start, so the delay has the same effect as a real one. It needs Linux and root, but
// not netem, which small kernels lack.
package link
