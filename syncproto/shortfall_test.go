package syncproto

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"resonate/pkg/encoding/wire"
)

func TestShortfallJoinsItsFiles(t *testing.T) {
	most := slices.Repeat([]string{"d/f"}, MaxInUse)
	for field, want := range map[string][]string{
		"a\x00b/c": {"a", "b/c"}, strings.Join(most, "\x00"): most,
		"f\x00": nil, strings.Join(most, "\x00") + "\x00f": nil,
	} {
		frame := wire.AppendBytes(nil, wire.Number(KindShortfall), wire.AppendBytes(nil, 4, []byte(field)))
		got, err := decode(frame, newControl)
		if want == nil {
			if err == nil {
				t.Errorf("%q was accepted", field)
			}
			continue
		}
		m := &Shortfall{InUse: want}
		if err != nil || !reflect.DeepEqual(got, m) || !strings.HasSuffix(string(mustFrame(m)), string(frame)) {
			t.Errorf("%q: got %v, %v, and the frame %q; want %q", field, got, err, mustFrame(m), want)
		}
	}
}

func TestShortfallsDifferInEachField(t *testing.T) {
	others := []Shortfall{{Refused: 1}, {Held: 1}, {NotStored: 1}, {Blocked: "x"}, {Scanning: true}, {InUse: []string{"f"}}, {NearlyFull: true}, {Places: []string{"d"}}, {LeftOut: []string{"d"}}, {Waits: []Wait{{Count: 1}}}}
	if n := reflect.TypeFor[Shortfall]().NumField(); n != len(others) {
		t.Errorf("got %d fields, and rows for %d", n, len(others))
	}
	for _, m := range others {
		if m.Equal(Shortfall{}) || !m.Equal(m) {
			t.Errorf("%+v equals the empty one, or not itself", m)
		}
	}
}
