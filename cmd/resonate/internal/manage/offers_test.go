package manage

import (
	"strings"
	"testing"

	"resonate/web"
)

func TestPickNeverGuesses(t *testing.T) {
	machines := []web.Machine{{ID: "aaaaaa", Name: "nas:docs"}, {ID: "bbbbbb", Name: "server:ann"}, {ID: "cccccc", Name: "server:bob"}}
	for wanted, want := range map[string]string{
		"nas": "aaaaaa", "server:bob": "cccccc", "bbbb": "bbbbbb", "server": "several", "na": "no paired", "": "no paired",
	} {
		m, err := pick(machines, nil, wanted)
		if m.ID != want && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: got %q, %v, want %q", wanted, m.ID, err, want)
		}
	}
}
