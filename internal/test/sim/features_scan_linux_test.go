package sim

import (
	"bytes"
	"errors"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"resonate/internal/folder"
	"resonate/internal/test/sim/kernel"
)

// This file has the view and the steps of the feature scripts about scans: when they come, and which files they read.

func init() {
	views["reads"] = func(n *node, _ string) []string { return slices.Clone(n.c.feature.read) }
}

// archiveDate is the mtime that the step "date" gives to files, as unpacking an archive does.
var archiveDate = time.Date(1999, 1, 1, 0, 0, 0, 0, time.UTC)

func (n *node) scanStep(s step) (result any, err error) {
	switch f := n.c.feature; s.verb {
	case "date":
		for _, path := range s.args {
			err = errors.Join(err, os.Chtimes(n.abs(path), archiveDate, archiveDate))
		}
	case "note-reads":
		f.read = nil
		n.onCall = func(call kernel.Call) {
			if call.Name != "read" && call.Name != "pread64" {
				return
			}
			if path, ok := strings.CutPrefix(call.Path(), n.dir+"/"); ok && !folder.IsOurs(path) && !slices.Contains(f.read, path) {
				f.read = append(f.read, path)
			}
		}
	case "slow-scan":
		n.onCall = func(call kernel.Call) {
			// The watcher lists the directory, too. Only the stack shows who makes the call.
			if call.Name == "getdents64" && call.Path() == n.abs(s.arg(0)) && bytes.Contains(debug.Stack(), []byte("(*scan).")) {
				n.onCall = nil
				time.Sleep(duration(s.arg(1)))
			}
		}
	default:
		return n.databaseStep(s)
	}
	return nil, err
}
