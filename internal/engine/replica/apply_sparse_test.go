package replica

import (
	"bytes"
	"testing"

	"resonate/internal/folder"
	"resonate/merkle"
)

func TestOnlyFullBlocksOfZerosAreHoles(t *testing.T) {
	list, _, err := merkle.Split(bytes.NewReader(make([]byte, 3*merkle.MaxBlock+5)), nil)
	if err != nil || len(list) != 4 {
		t.Fatalf("Split = %d blocks, %v, want 4", len(list), err)
	}
	for i, want := range []bool{true, true, true, false} {
		if got := folder.IsHole(list[i]); got != want {
			t.Errorf("block %d: isHole = %v, want %v", i, got, want)
		}
	}
	if folder.IsHole(merkle.Block{Hash: list[0].Hash, Size: 5}) {
		t.Error("a block of another size passes for a hole")
	}
}
