package config

import (
	"testing"
)

func TestPeerWithoutAPort(t *testing.T) {
	var list peerList
	const want = "nas.lan:7373,10.0.0.1:7373,[::1]:7373,4k.example:7373"
	if err := list.Set("nas.lan, 10.0.0.1 [::1] 4k.example"); err != nil || list.String() != want {
		t.Errorf("got %v, %v; want %s", list, err, want)
	}
	if err := list.Set("backup"); err == nil {
		t.Error("a single word is taken for a host")
	}
}

func FuzzPeerList(f *testing.F) {
	f.Add("me@desktop:my docs, nas:7373 ssh://[::1]:22/a%2Cb")
	f.Fuzz(func(t *testing.T, in string) {
		var list, again peerList
		if list.Set(in) != nil {
			return
		}
		if err := again.Set(list.String()); err != nil || again.String() != list.String() {
			t.Errorf("%q is written as %q, and read back as %q, %v", in, list.String(), again.String(), err)
		}
	})
}
