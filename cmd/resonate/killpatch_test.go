//go:build linux

package main

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder/historydir"
	"resonate/internal/test/safety"
)

// playPatch has the receiver patch a large file, of which its history has the version before. It is started with env,
// and without it again if it dies. playPatch returns the receiver's log.
func playPatch(t *testing.T, env ...string) string {
	p := newPair(t, true)
	a, b := p.publisher, p.receiver
	first := make([]byte, 8*historydir.MinDeltaSize)
	rand.NewChaCha8([32]byte{}).Read(first)
	second, third := slices.Clone(first), slices.Clone(first)
	second[1<<20]++
	third[1<<20]++
	third[5<<20]++
	kept := time.Now().Add(-time.Hour)
	spare := filepath.Join(b.dir, historydir.KeptPath("image", kept))
	p.must(errors.Join(os.WriteFile(a.dir+"/image", second, 0o644), os.MkdirAll(filepath.Dir(spare), 0o700), os.WriteFile(spare, first, 0o644)))
	p.must(os.Chtimes(spare, kept, kept.Add(-time.Hour))) // a version is not restored for a time before it was written
	a.start()
	b.start(env...)
	p.mustAgree()

	p.revive = func() {
		select {
		case <-b.ended:
			if got, err := os.ReadFile(b.dir + "/image"); !bytes.Equal(got, second) && !bytes.Equal(got, third) {
				safety.Errorf(t, "the kill has left a file that nobody wrote (%v)", err)
			}
			p.reviveStruck()
		default:
		}
	}
	p.must(errors.Join(os.WriteFile(p.root+"/image", third, 0o644), os.Rename(p.root+"/image", a.dir+"/image")))
	p.mustAgree() // the last labels come when the file is in place, and before the temporary files are gone
	log, err := os.ReadFile(b.log)
	if p.must(err); bytes.Contains(log, []byte("msg=published")) {
		t.Errorf("the receiver published what it had received:\n%s", b.lastLines(30))
	}
	versions, err := control.ListHistory(t.Context(), b.client, "image")
	if p.must(err); len(versions) < 2 {
		safety.Fatalf(t, "the history has %v, want two versions", versions)
	}
	p.must(os.Truncate(b.dir+"/image", 0)) // the history rests on nothing in the folder
	for at, want := range map[time.Time][]byte{kept.Add(-time.Second): first, versions[0].Time: second} {
		_, err := control.Restore(t.Context(), b.client, control.RestoreTarget{Path: "image", At: at})
		got, _ := os.ReadFile(b.dir + "/image")
		if err != nil || !bytes.Equal(got, want) {
			safety.Errorf(t, "the version of %v is not restored as it was (%v)", at, err)
		}
	}
	return string(log)
}

// strikePatches is TestKillAtEveryLabel for the labels of a patch, and those of its swap.
func strikePatches(t *testing.T) {
	list := filepath.Join(t.TempDir(), "labels")
	if log := playPatch(t, envLabels+"="+list); !strings.Contains(log, "msg=patched") {
		t.Fatalf("no patch was made:\n%s", log)
	}
	text, err := os.ReadFile(list)
	if err != nil {
		t.Fatal(err)
	}
	for label := range strings.FieldsSeq(string(text)) {
		if !strings.HasPrefix(label, "patch.") && label != "apply.swap" && label != "history.move" {
			continue
		}
		strikes := []string{label + ":1:kill"}
		if label == "patch.write" { // between its two blocks
			strikes = []string{label + ":2:kill", label + ":2:ENOSPC"}
		}
		if *otherStrikes {
			strikes = []string{label + ":1:ENOSPC"}
		}
		for _, strike := range strikes {
			t.Run(strike, func(t *testing.T) {
				t.Parallel()
				log := playPatch(t, envFault+"="+strike)
				if kills := strings.HasSuffix(strike, "kill"); kills != (strings.Count(log, "Listening on") > 1) ||
					!kills && !strings.Contains(log, "fault asked for") {
					t.Errorf("the receiver has not died of the kill, or has died of the error or kept it to itself:\n%s", log)
				}
			})
		}
	}
}
