package layout

import (
	"go/ast"
	"go/types"
	"strings"
	"testing"
)

// manyMethods is the number of methods above which a type must be listed.
const manyMethods = 110

// largeTypes has those types, with their numbers of methods. Before you raise one, consider a type for the new work.
var largeTypes = map[string]int{
	"internal/node/storesync.Store":         206,
	"locking/lockservice.Service":           184,
	"fusefs.node":                           175,
	"internal/node.Node":                    160,
	"internal/engine/peers/session.Manager": 184,
	"internal/engine/replica.scanner":       165,
	"internal/engine/replica.applier":       165,
	"internal/engine/replica.publisher":     135,
	"internal/engine/replica.receiver":      127,
	"pkg/fs/safefs.Root":                    128,
	"internal/folder.Rules":                 130,
	"internal/engine/state/catalog.Catalog": 115,
	"internal/engine/replica.ledger":        116,
	"internal/engine/replica.Replica":       122,
}

func TestLargeTypesAreListed(t *testing.T) {
	methods := make(map[string]map[string]bool) // one that several systems define counts once
	for _, s := range sources(t) {
		if !inProgram(s.pkg) {
			continue
		}
		for _, decl := range s.file.Decls {
			if d, ok := decl.(*ast.FuncDecl); ok && d.Recv != nil {
				name := s.pkg + "." + strings.TrimPrefix(types.ExprString(d.Recv.List[0].Type), "*")
				if methods[name] == nil {
					methods[name] = make(map[string]bool)
				}
				methods[name][d.Name.Name] = true
			}
		}
	}
	for name, has := range methods {
		if got := len(has); got > manyMethods && got != largeTypes[name] {
			t.Errorf("%s has %d methods, and is listed with %d: split it, or change its line in largeTypes", name, got, largeTypes[name])
		}
	}
	for name := range largeTypes {
		if len(methods[name]) <= manyMethods {
			t.Errorf("%s has at most %d methods: remove it from largeTypes", name, manyMethods)
		}
	}
}
