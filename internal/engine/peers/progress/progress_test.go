package progress

import (
	"fmt"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/merkle"
	"resonate/syncproto"
)

func TestTotalIsKnownBeforeTheFiles(t *testing.T) {
	var out Outgoing
	var in Incoming
	now, peer := time.Now(), merkle.NodeID{1}
	rest := Count{50003, 1 << 30}
	in.Expect(peer, out.Update(now, true, func() Count { return rest }))
	for i := 1; i <= 3; i++ {
		now, rest = now.Add(time.Second), rest.Plus(Count{-1000, -1000})
		in.Announce(Count{1000, 1000})
		in.Finish(Count{1000, 1000})
		in.Idle() // the next announcements have not arrived yet
		for range 2 {
			out.Announce("dir", Count{1000, 1000})
		}
		for range 2 {
			out.Finish("dir", now)
		}
		if m := out.Update(now, true, func() Count { return rest }); m != nil {
			t.Errorf("got %+v, want no message for an unchanged total", m)
		}
		sent, received := Sending([]*Outgoing{&out}, nil, now), in.Report(Partial{}, now)
		if sent.Files != i*1000 || received.Files != i*1000 || sent.FilesTotal != 50003 || received.FilesTotal != 50003 {
			t.Errorf("got %+v and %+v, want %d of 50003 files", sent, received, i*1000)
		}
	}
	if p := Sending([]*Outgoing{&out}, nil, now.Add(2*stuckTime)); p != nil {
		t.Errorf("got %+v for a stuck transfer, want nothing", p)
	}
	m := out.Update(now, false, nil)
	if m == nil || *m != (syncproto.Total{}) {
		t.Fatalf("at the end: got %+v, want an empty total", m)
	}
	in.Expect(peer, m)
	if in.Idle(); in.Report(Partial{}, now) != nil || Sending([]*Outgoing{&out}, nil, now) != nil {
		t.Error("progress is shown after the end")
	}
}

func TestShortWorkSendsNoTotal(t *testing.T) {
	var out Outgoing
	if m := out.Update(time.Now(), true, func() Count { return Count{LongFiles - 1, 1} }); m != nil || out.Update(time.Now(), false, nil) != nil {
		t.Errorf("got %+v, want no message", m)
	}
}

// Three large files take 2 s, and then 50,000 small ones arrive at 1,000 a second.
func TestTimeLeftFollowsTheRecentRateAfterLargeFiles(t *testing.T) {
	var m meter
	begun, total := time.Now(), Count{50003, 3<<30 + 50000}
	for s := 2; s <= 22; s++ {
		done := Count{3 + (s-2)*1000, 3<<30 + int64(s-2)*1000}
		p := m.report("receive", done, total, done, begun, begun.Add(time.Duration(s)*time.Second))
		if want := float64(52 - s); s >= 8 && (p.SecondsLeft < want-1 || p.SecondsLeft > want+1) {
			t.Errorf("after %d s: got %.1f s left, want %v", s, p.SecondsLeft, want)
		}
	}
}

func TestSmallTransferIsShownWhileItIsSlow(t *testing.T) {
	var in Incoming
	in.Announce(Count{1, 1 << 20})
	fetching := Partial{Fetching: Names{{Path: "f"}}}
	if p := in.Report(fetching, in.since.Add(longTime/2)); p != nil {
		t.Errorf("at first: got %+v, want nothing", p)
	}
	if in.Report(fetching, in.since.Add(longTime)) == nil {
		t.Error("a slow transfer is not shown")
	}
	if p := in.Report(Partial{}, in.since.Add(time.Hour)); p != nil {
		t.Errorf("for a file that is not being fetched: got %+v, want nothing", p)
	}
}

func TestNamesPreferWhatHasBegun(t *testing.T) {
	names := Names{{Path: "begun", Bytes: 1, Size: 2}}
	for i := range 20 {
		names.Add(control.Transfer{Path: fmt.Sprint(i % 10), Size: int64(i % 10)})
	}
	got := ""
	for _, n := range names {
		got += " " + n.Path
	}
	if want := " begun 9 8 7 6"; got != want {
		t.Errorf("got%s, want%s", got, want)
	}
}
