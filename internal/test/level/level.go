// Package level sorts tests into four levels. A test is of the first level unless it begins with a call of Slow, E2E or
// Soak; so may a subtest. The script .ci/levels finds those calls, so each has a line of its own in the test function.
//
//	go test ./...              quick tests, which need neither root nor a network
//	go test -tags slow ./...   also those that take seconds, and the simulator
//	go test -tags e2e ./...    also the end-to-end tests
//	go test -tags soak ./...   also the searches; and seeds are new in each run
//
// All tests are compiled and vetted at every level. A tag makes go test compile them again. The scripts in .ci avoid
// that with RESONATE_TEST_LEVEL=e2e, which has the same effect, but needs -count: the test cache does not see it.
package level

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// name is "slow", "e2e", "soak", or "" for the first level. The files with these build tags set it too.
var name = os.Getenv("RESONATE_TEST_LEVEL")

// Slow marks a test that needs no more than the first level does, but takes seconds. The gate runs all of these.
func Slow(t testing.TB) {
	t.Helper()
	if name == "" {
		t.Skip("a slow test: run it with -tags slow")
	}
}

// SkipsSlowPackage is Slow for the TestMain of a package that takes long to start. At the first level it returns true,
// and TestMain should then return, unless -run or -list selects tests.
func SkipsSlowPackage() bool {
	flag.Parse()
	if name != "" || flag.Lookup("test.run").Value.String() != "" || flag.Lookup("test.list").Value.String() != "" {
		return false
	}
	fmt.Println("skipped: these tests are slow: run them with -tags slow, or select some with -run")
	return true
}

// E2E marks an end-to-end test: one that needs root, a mount, a network namespace, a browser or several daemons, or
// that takes many seconds.
func E2E(t testing.TB) {
	t.Helper()
	if name == "" || name == "slow" {
		t.Skip("an end-to-end test: run it with -tags e2e")
	}
}

// Unable skips a test that this machine cannot run. With RESONATE_CI=1, where all tests must run, it fails instead.
func Unable(t testing.TB, why any) {
	t.Helper()
	if os.Getenv("RESONATE_CI") == "1" {
		t.Fatal(why)
	}
	t.Skip(why)
}

// Soak marks a search: a long test that may find something new in each run, or that works at a large scale.
func Soak(t testing.TB) {
	t.Helper()
	if name != "soak" {
		t.Skip("a search: run it with -tags soak")
	}
}

// Seed returns the seed of a randomized test, and logs it. It is the same in each run, except with -tags soak.
// RESONATE_TEST_SEED overrides it, to repeat a run that failed.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed := uint64(1)
	if given := os.Getenv("RESONATE_TEST_SEED"); given != "" {
		var err error
		if seed, err = strconv.ParseUint(given, 10, 64); err != nil {
			t.Fatalf("read RESONATE_TEST_SEED: %v", err)
		}
	} else if name == "soak" {
		seed = rand.Uint64()
	}
	t.Logf("RESONATE_TEST_SEED=%d", seed)
	return seed
}
