package syncproto

import "testing"

func TestEachKindIsClassifiedForGuests(t *testing.T) {
	for k := range Kind(1000) {
		m := newControl(k)
		_, unknown := m.(*Unknown)
		if _, listed := fromGuests[k]; listed == unknown {
			t.Errorf("%v: listed in fromGuests: %v, but a control message: %v", k, listed, !unknown)
		}
		if unknown && GuestMaySend(m) {
			t.Errorf("a guest may send the unknown %v", k)
		}
	}
}
