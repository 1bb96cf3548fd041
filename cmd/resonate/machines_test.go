package main

import (
	"strings"
	"testing"

	"resonate/internal/network/machine"
	"resonate/internal/node"
)

func TestRemovalNamesOtherMachines(t *testing.T) {
	r := machine.Removal{Name: "desktop", Folders: []machine.RemovedFrom{
		{Folder: "club", Done: true, Others: []string{"laptop", "server"}},
	}}
	if got, want := renderRemoval(r), "cuts desktop off from: laptop, server\n"; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q in it", got, want)
	}
}

func TestPreviewOfAReturningMachine(t *testing.T) {
	got := renderPreview(node.Preview{Returns: true, Compared: node.Comparison{Differing: node.Paths{Count: 1}}})
	if !strings.Contains(got, "the changed version will be used") || strings.Contains(got, "conflict copy") || strings.Contains(got, "Nothing is deleted") {
		t.Errorf("got %q, want that it catches up like any member", got)
	}
}

func TestPreviewSaysWhoKeepsTheName(t *testing.T) {
	for _, yields := range []bool{false, true} {
		got := renderPreview(node.Preview{Yields: yields, Compared: node.Comparison{Differing: node.Paths{Count: 1}}})
		for _, words := range []string{"yours is kept beside it", "-keep newer"} {
			if strings.Contains(got, words) != yields {
				t.Errorf("got %q, want %q in it: %v", got, words, yields)
			}
		}
	}
}
