// Package sim has tests alone: whole clusters in one process and in simulated time.
//
// Each node is the product's replica, watcher and lock desk. Package kernel gives it a disk in memory, and cables with
// a delay are its network. A script says what users do and what goes wrong. A judge holds the product to its promises
// whenever the nodes have come to rest. Package lockstep makes all else a function of the script's seed.
//
// docs/simulator.md tells how to run it, and how to read and write scripts.
package sim
