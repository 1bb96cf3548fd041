package members

import (
	"crypto/ed25519"
	"strings"
	"testing"
	"time"
)

func TestLabels(t *testing.T) {
	type node struct {
		name, known, renamed string
		forgotten            bool
		want                 string // ID stands for the start of its ID
	}
	for what, nodes := range map[string][]node{
		"one node on each machine": {{name: "desktop:docs", want: "desktop"}, {name: "laptop:Documents", want: "laptop"}},
		"one host name":            {{name: "pc:docs", known: "pc", want: "pc"}, {name: "pc:docs", known: "pc-2", want: "pc-2"}},
		"two folders of a machine": {{name: "pc:a", known: "work", want: "work (a)"}, {name: "pc:b", known: "work", want: "work (b)"}},
		"nothing but the IDs":      {{name: "pc:docs", want: "pc (ID)"}, {name: "pc:docs", want: "pc (ID)"}, {want: "ID"}},
		"a machine that is back":   {{name: "pc:docs", forgotten: true, want: "pc"}, {name: "pc:docs", want: "pc"}},
		"a folder that has left":   {{name: "pc:a", forgotten: true, want: "pc (a)"}, {name: "pc:b", want: "pc"}},
		"a renamed node":           {{name: "pc:a", known: "work", renamed: "backup", want: "backup"}, {name: "pc:b", known: "work", want: "work"}},
	} {
		_, private, _ := ed25519.GenerateKey(nil)
		set, known, now := New(private), map[ID]string{}, time.Now()
		var ids []ID
		for _, n := range nodes {
			public, _, _ := ed25519.GenerateKey(nil)
			id := Key(public).ID()
			_, err := set.AdmitFrom(JoinPoint{}, Key(public), n.name, now)
			if err == nil && n.renamed != "" {
				_, err = set.Rename(id, n.renamed, now)
			}
			if err == nil && n.forgotten {
				_, err = set.Forget(id, now)
			}
			if err != nil {
				t.Fatal(err)
			}
			ids, known[id] = append(ids, id), n.known
		}
		set.Label(ids[0]) // what is derived now must not outlast the names
		set.NameMachines(known)
		for i, id := range ids {
			m, _ := set.Member(id)
			if want := strings.Replace(nodes[i].want, "ID", id.String()[:shortID], 1); m.Label != want || set.Label(id) != want {
				t.Errorf("%s: node %d: got %q and %q, want %q", what, i, m.Label, set.Label(id), want)
			}
		}
	}
}
