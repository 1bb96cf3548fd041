package node

import (
	"testing"
	"testing/fstest"
)

func TestListsBattery(t *testing.T) {
	for _, c := range []struct {
		name, kind, scope string
		want              bool
	}{
		{"BAT0", "Battery", "", true},
		{"CMB0", "Battery", "", true},
		{"macsmc-battery", "Battery", "System", true},
		{"hidpp_battery_0", "Battery", "Device", false},
		{"AC", "Mains", "", false},
		{"ups", "UPS", "", false},
	} {
		supplies := fstest.MapFS{c.name + "/type": {Data: []byte(c.kind + "\n")}, c.name + "/scope": {Data: []byte(c.scope + "\n")}}
		if got := listsBattery(supplies); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
