// Package sim is the simulator, and contains only tests. They run whole clusters in one process and in simulated time.
//
// Each node runs the product's replica, watcher and lock service. Package kernel gives it an in-memory disk, and
// simulated links with a delay are its network. A script describes what users do and which faults occur. Whenever the
// nodes are idle, a checker (the judge) verifies the product's guarantees. Package lockstep makes everything else a
// function of the script's seed.
//
// docs/dev/simulator.md explains how to run the simulator, and how to read and write scripts.
package sim
