package machine

import "testing"

func TestNewMachineIDIsTheSameMachine(t *testing.T) {
	for _, order := range [][]string{{"a", "b"}, {"b", "a"}} {
		h := named(t, "here")
		h.learn("a", on("laptop", "l:a"))
		for _, folder := range order {
			h.learn(folder, on("laptop reinstalled", "l:"+folder))
		}
		h.lists("laptop[l:a l:b]")
		h.update(func(k *Known) { k.Remove(k.Of(node("l:a")), at(10)) })
		if k := h.learn("c", on("laptop reinstalled", "l:c")); !k.IsRemoved(node("l:b")) || !k.IsRemoved(node("l:c")) {
			t.Errorf("%v: a node with the new key stays: %s", order, k.encode())
		}
	}
}

func TestRemovalUnderEitherName(t *testing.T) {
	for _, named := range []string{"l:a", "l:b"} {
		h := newHome(t)
		h.learn("a", on("laptop", "l:a"))
		h.learn("a", on("renamed", "l:a"), on("server", "s:a"))
		if err := h.Given(node("l:b"), node("l:a")); err != nil {
			t.Fatal(err)
		}
		h.learn("b", on("renamed", "l:b"))
		k := h.update(func(k *Known) { k.Remove(k.Of(node(named)), at(10)) })
		if !k.IsRemoved(node("l:a")) || !k.IsRemoved(node("l:b")) || k.IsRemoved(node("s:a")) {
			t.Errorf("after the removal of the machine of %s: %s", named, k.encode())
		}
	}
}
