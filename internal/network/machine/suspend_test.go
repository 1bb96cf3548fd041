package machine

import (
	"testing"

	"resonate/internal/network/members"
)

// removed returns a member whose machine the node by has removed at a time.
func removed(m Member, by string, seconds int) Member {
	m.Removals = []members.Removal{{By: id(by), At: at(seconds)}}
	return forgotten(m)
}

func admitted(m Member, by string, seconds int) Member {
	m.AdmittedBy, m.Since = id(by), at(seconds)
	return m
}

func (h home) refuses(want bool, nodes ...string) {
	h.t.Helper()
	k, _ := h.Load()
	for _, name := range nodes {
		if err := k.Refusal(node(name)); (err != nil) != want {
			h.t.Errorf("the refusal of %s: got %v, want one: %v", name, err, want)
		}
	}
}

func TestHeardRemovalSuspendsUntilKeep(t *testing.T) {
	h := named(t, "server")
	desktop := on("desktop", "d:docs")
	h.learn("bank", on("laptop", "l:bank"))
	h.learn("docs", desktop, forgotten(on("laptop", "l:docs")))
	keep := func(k *Known) { k.Keep(k.Of(node("l:bank"))) }
	h.update(keep)
	h.refuses(false, "l:bank")

	k := h.learn("docs", desktop, removed(on("laptop", "l:docs"), "d:docs", 10))
	if got := h.StillShared(k, node("bank")); len(got) != 1 || !got[0].Suspended || got[0].RemovedBy != "desktop" {
		t.Errorf("got %+v, want that desktop has removed the laptop", got)
	}
	h.learn("docs", forgotten(desktop), forgotten(on("laptop", "l:docs"))) // the thief has forgotten the signer
	h.learn("old", admitted(on("laptop", "l:old"), "x", 5))
	h.learn("own", admitted(on("laptop", "l:own"), "l:old", 20))
	h.learn("new", admitted(on("laptop", "l:new"), "new", 20))
	h.refuses(true, "l:bank", "l:old", "l:own")
	h.refuses(false, "l:new")

	h.update(keep)
	h.learn("club", on("desktop", "d:club"), removed(on("laptop", "l:club"), "d:club", 10)) // the same removal, later
	h.refuses(false, "l:bank", "l:old", "l:own")
	h.learn("club", on("desktop", "d:club"), removed(on("laptop", "l:club"), "d:club", 30))
	h.refuses(true, "l:bank", "l:new")
}

func TestSuspendedMachineSuspendsNobody(t *testing.T) {
	h := named(t, "server")
	h.learn("keys", on("nas", "n:keys"))
	h.learn("docs", on("desktop", "d:docs"), removed(on("laptop", "l:docs"), "d:docs", 10))
	h.learn("bank", on("laptop", "l:bank"), removed(on("nas", "n:bank"), "l:bank", 5))
	h.refuses(false, "n:keys")
}

func TestRemovalOfAMachineThatIsBackSuspendsNothing(t *testing.T) {
	h := named(t, "newcomer")
	h.learn("bank", on("laptop", "l:bank"))
	h.learn("docs", on("desktop", "d:docs"), removed(on("laptop", "l:docs"), "d:docs", 10), admitted(on("laptop", "l:again"), "d:docs", 20))
	h.refuses(false, "l:bank", "l:again")
}

func TestRemovalFromOneFolderWarnsNoOtherMember(t *testing.T) {
	for _, onlyHere := range []bool{false, true} {
		h := named(t, "server")
		h.learn("bank", on("laptop", "l:bank"))
		gone := forgotten(on("laptop", "l:docs"))
		gone.OnlyHere = onlyHere
		if got := h.StillShared(h.learn("docs", gone), ""); (len(got) == 0) != onlyHere {
			t.Errorf("removed only here: %v: got the warnings %+v", onlyHere, got)
		}
	}
}
