package session

import (
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestAPeerWhoseBytesArriveIsNotAbsent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Silence
		local, remote := net.Pipe()
		defer local.Close()
		s.Asked(time.Now())
		for range 5 {
			time.Sleep(SilentTime - time.Millisecond)
			if s.Absent(time.Now()) {
				t.Fatal("a peer counts as absent in the middle of a long message")
			}
			go remote.Write([]byte{0})
			if _, err := (heardStream{local, &s.heard}).Read(make([]byte, 1)); err != nil {
				t.Fatal(err)
			}
		}
		if time.Sleep(SilentTime); !s.Absent(time.Now()) {
			t.Error("a silent peer does not count as absent")
		}
	})
}
