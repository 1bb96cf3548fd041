package locking

import (
	"slices"
	"testing"
	"time"
)

func TestExtractHasOnlyLongLivedLocks(t *testing.T) {
	outdated := false
	table := NewTable(func(c Change) { outdated = outdated || c.OutdatesExtract() })
	apply := func(c Command) (outdates bool) {
		b, err := Encode(c)
		if err != nil {
			t.Fatal(err)
		}
		outdated = false
		table.Apply(table.Index()+1, b)
		return outdated
	}
	open := &Open{Request: RequestID{9}, Node: NodeID{1}, Length: 80 * time.Second}
	lock := func(id byte, name string, ttl time.Duration, free bool) Command {
		return &Acquire{
			Request: RequestID{id}, Session: Session{open.Node, open.epoch()}, Scopes: []Scope{{Name, name}}, TTL: ttl, Free: free,
			Wait: time.Minute,
		}
	}
	for _, row := range []struct {
		name     string
		command  Command
		outdates bool
	}{
		{"a session", open, true},
		{"a long lock", lock(1, "long", time.Hour, true), true},
		{"a short lock", lock(2, "short", shortTTL, true), false},
		{"a lock within the session", lock(3, "bound", time.Hour, false), false},
		{"a request that waits", lock(4, "long", time.Hour, true), false},
		{"another long lock", lock(5, "released", time.Hour, true), true},
		{"its release", &End{Endings: []Ending{{Request: RequestID{5}}}}, true},
		{"a short lock that becomes long", &Extend{RequestID{2}, time.Hour}, true},
		{"and short again", &Extend{RequestID{2}, time.Second}, true},
	} {
		if got := apply(row.command); got != row.outdates {
			t.Errorf("%s outdates the extract: got %v, want %v", row.name, got, row.outdates)
		}
	}
	extract := NewTable(nil)
	if err := extract.Restore(table.Extract()); err != nil {
		t.Fatal(err)
	}
	var got []RequestID
	for _, c := range extract.Claims(Scope{Kind: Name}) {
		got = append(got, c.Request)
	}
	if want := []RequestID{{1}}; !slices.Equal(got, want) {
		t.Errorf("the extract has the claims %x, want %x", got, want)
	}
	if got, want := extract.LongestLease(), 90*time.Second; got != want {
		t.Errorf("longest lease: got %v, want %v", got, want)
	}
}
