package main

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
)

// module begins the import path of each of our packages.
const module = "resonate/"

// A result is the outcome of a test or a subtest. Without a test it is that of a package, and without a package it has
// what the compiler and other programs have printed.
type result struct {
	pkg, test string
	output    []byte
	running   bool // it began, and did not end
	failed    bool
	passes    int
}

func (r *result) dir() string { return strings.TrimPrefix(r.pkg, module) }

// function returns the name of the test's function.
func (r *result) function() string {
	name, _, _ := strings.Cut(r.test, "/")
	return name
}

func (r *result) String() string { return strings.TrimSpace("./" + r.dir() + " " + r.test) }

// contains reports whether other is a test of the package r, or a subtest of the test r.
func (r *result) contains(other *result) bool {
	return other != r && other.pkg == r.pkg && (r.test == "" || strings.HasPrefix(other.test, r.test+"/"))
}

// A run has the results of one "go test -json", in the order in which they began.
type run struct {
	results []*result
	byName  map[[2]string]*result
}

// parse reads the events of "go test -json". Other lines count as output that belongs to no package.
func parse(events []byte) *run {
	all := &run{byName: make(map[[2]string]*result)}
	for line := range bytes.Lines(events) {
		var event struct{ Action, Package, Test, Output string }
		if json.Unmarshal(line, &event) != nil {
			event.Output = string(line)
		}
		r := all.of(event.Package, event.Test)
		r.output = append(r.output, event.Output...)
		switch event.Action {
		case "start", "run":
			r.running = true
		case "pass":
			r.running = false
			r.passes++
		case "skip":
			r.running = false
		case "fail":
			r.running, r.failed = false, true
		}
	}
	return all
}

// of returns a result, and adds it if it is new.
func (all *run) of(pkg, test string) *result {
	name := [2]string{pkg, test}
	if all.byName[name] == nil {
		all.byName[name] = &result{pkg: pkg, test: test}
		all.results = append(all.results, all.byName[name])
	}
	return all.byName[name]
}

// failedBelow reports whether a test or a subtest of r has failed.
func (all *run) failedBelow(r *result) bool {
	return slices.ContainsFunc(all.results, func(other *result) bool { return other.failed && r.contains(other) })
}
