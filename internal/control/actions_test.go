package control

import "testing"

func TestActions(t *testing.T) {
	both := HeldActions{Approve: true, Revert: true}
	for name, row := range map[string]struct {
		status Status
		want   FolderActions
		held   HeldActions
	}{
		"member": {
			Status{}, FolderActions{Share: true, Store: true, Direction: true, Change: true, AddDevice: true, Release: true}, both,
		},
		"receive-only, without locks": {
			Status{Mode: "receive", Locks: "unavailable"},
			FolderActions{Share: true, Store: true, Direction: true, AddDevice: true, TakeOver: true}, both,
		},
		"witness":          {Status{Mode: "witness"}, FolderActions{Share: true, Release: true}, both},
		"guest":            {Status{ReadOnly: true, Locks: "unavailable"}, FolderActions{AddDevice: true}, both},
		"guest of nobody":  {Status{ReadOnly: true, NoMembers: true}, FolderActions{AddDevice: true}, HeldActions{}},
		"removed and lazy": {Status{State: "forgotten", OnDemand: new(OnDemand)}, FolderActions{}, HeldActions{}},
	} {
		s := row.status
		s.Held = []Held{{Actions: both}}
		if s.addActions(); s.Actions != row.want || s.Held[0].Actions != row.held {
			t.Errorf("%s: got %+v and %+v, want %+v and %+v", name, s.Actions, s.Held[0].Actions, row.want, row.held)
		}
	}
}
