package machine

import (
	"fmt"
	"testing"
)

func TestSummaryMarksGuestsAndRemovals(t *testing.T) {
	in := func(name string, change func(*Member)) Member {
		m := on("anna", name)
		change(&m)
		return m
	}
	guest := in("guest", func(m *Member) { m.Guest = true })
	host := in("host", func(m *Member) { m.Hosts = true })
	left := in("left", func(m *Member) { m.Forgotten, m.ForgottenBy = true, m.ID })
	member, removed := on("anna", "member"), forgotten(on("anna", "removed"))
	for _, c := range []struct {
		name string
		a, b []Member
		want string
	}{
		{"a guest", []Member{guest}, nil, "true []"},
		{"also a member", []Member{guest}, []Member{member}, "false []"},
		{"also the host of this machine", []Member{guest}, []Member{host}, "true []"},
		{"only a host", []Member{host}, nil, "false []"},
		{"a removed member", []Member{guest}, []Member{removed}, "true [/b]"},
		{"removed, and admitted again", []Member{guest}, []Member{removed, member}, "false []"},
		{"it has left", []Member{member}, []Member{left}, "false []"},
	} {
		h := newHome(t)
		h.learn("a", c.a...)
		k := h.learn("b", c.b...)
		s := k.Summarize(k.Of(c.a[0].ID.String()), func(Share) string { return Connected })
		if got := fmt.Sprint(s.Guest, s.RemovedFrom); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}
