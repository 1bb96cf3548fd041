// Package sim has tests alone: whole clusters in one process and in simulated time (testing/synctest).
//
// Each node is the product's replica, watcher and lock desk on a real directory. The network is pipes with a delay.
// Users act between operations of the nodes, and at the labels of file operations, in the very instant. Nodes are
// killed and cut off. At the end the folders have to be equal and at rest, and no content may be lost.
//
// A seed fixes the shape of the cluster and the mix of what happens. It does not fix the order in which Go runs
// goroutines and walks maps, so a seed that fails may need several runs to fail again.
package sim
