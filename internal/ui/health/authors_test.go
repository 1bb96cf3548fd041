package health

import (
	"slices"
	"testing"

	"resonate/internal/control"
)

func TestAuthorsHaveTheNamesOfTheirMachines(t *testing.T) {
	st := control.Status{NodeID: "aaa", Machine: "laptop", Peers: []control.Peer{
		{ID: "bbb", Machine: "desktop"}, {ID: "ccc", Machine: "server"}, {ID: "ddd", Machine: "server"},
	}}
	c := control.Conflict{Mine: &control.ConflictVersion{Node: "a", Name: "laptop:docs"}, Copies: []control.ConflictVersion{
		{Node: "b", Name: "desktop:docs"}, {Node: "c", Name: "server:one"}, {Node: "e", Name: "removed:docs"},
	}}
	named := WithMachineNames(st, c)[0]
	got := []string{named.Mine.Name, named.Copies[0].Name, named.Copies[1].Name, named.Copies[2].Name}
	if want := []string{"laptop", "desktop", "server:one", "removed:docs"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
