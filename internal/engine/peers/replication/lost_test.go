package replication

import (
	"os"
	"testing"

	"resonate/merkle"
)

func TestDecisionOutlastsTheRunAndCoversOneVersion(t *testing.T) {
	const path = "a \"b\"\n"
	state := t.TempDir()
	load := func() *LostList {
		l, err := LoadLost(state)
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	gone := &merkle.Entry{Kind: merkle.File, Size: 1}
	other := &merkle.Entry{Kind: merkle.File, Size: 2}
	load().Note(path, gone, Lost)
	if err := load().Accept(load().All()[0]); err != nil {
		t.Fatal(err)
	}
	load().Note(path, gone, Unavailable)
	if got := load().StateOf(path, gone); got != Accepted {
		t.Errorf("state: got %q, want %q", got, Accepted)
	}
	if got := load().StateOf(path, other); got != "" {
		t.Errorf("state of another version: got %q, want none", got)
	}
	load().Resolve(path)
	if files, _ := os.ReadDir(state); len(files) > 0 {
		t.Errorf("an empty list leaves %v", files)
	}
}
