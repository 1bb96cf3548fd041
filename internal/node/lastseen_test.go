package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder/statefile"
	"resonate/syncproto/sshconn"
)

// TestSeen tracks the connected nodes minute by minute, and checks the file.
func TestSeen(t *testing.T) {
	state := t.TempDir()
	path := filepath.Join(state, "seen")
	s, err := loadSeen(state)
	if err != nil {
		t.Fatal(err)
	}
	a, b := sshconn.NodeID{1}, sshconn.NodeID{2}
	idA := shortID(a).String()
	begin := time.Date(2026, 1, 2, 3, 0, 0, 0, time.UTC)
	at := func(minute float64) time.Time { return begin.Add(time.Duration(minute * float64(time.Minute))) }
	for _, step := range []struct {
		minute    float64
		connected []sshconn.NodeID
		end       bool
		written   string // of a; "" nothing
	}{
		{0, nil, false, ""},
		{0.1, []sshconn.NodeID{a}, false, "03:00:06"},
		{0.5, []sshconn.NodeID{a, b}, false, ""}, // too soon
		{0.9, []sshconn.NodeID{a}, false, ""},
		{1.2, nil, false, "03:00:54"}, // gone, and a minute has passed
		{5, nil, false, ""},
		{70, nil, false, ""}, // nobody came
		{71, []sshconn.NodeID{a}, false, "04:11:00"},
		{100, []sshconn.NodeID{a}, false, ""},
		{131.5, []sshconn.NodeID{a}, false, ""}, // an hour at rest
		{131.6, nil, true, "05:11:30"},
		{131.7, nil, true, ""},
	} {
		os.Remove(path)
		var peers []sshconn.PeerState
		for _, id := range step.connected {
			peers = append(peers, sshconn.PeerState{ID: id, Address: "ssh://" + id.String() + "/my docs", Addresses: []string{"ssh://" + id.String() + "/my docs"}, Session: new(sshconn.Session)})
		}
		if err := s.note(peers, at(step.minute), step.end); err != nil {
			t.Fatal(err)
		}
		text, _ := os.ReadFile(path)
		if want := idA + " 2026-01-02T" + step.written + "Z\n"; step.written == "" && len(text) > 0 || step.written != "" && !strings.Contains(string(text), want) {
			t.Errorf("minute %v: written %q, want %q in it", step.minute, text, step.written)
		}
		if step.end && step.written != "" {
			if s, err = loadSeen(state); err != nil {
				t.Fatal(err)
			}
		}
	}
	if got := s.at(sshconn.PeerState{ID: a}); !got.Equal(at(131.5)) {
		t.Errorf("a after a restart: seen at %v, want %v", got, at(131.5))
	}
	if got := s.at(sshconn.PeerState{Address: "ssh://" + b.String() + "/my docs"}); !got.Equal(at(0.5)) {
		t.Errorf("the address of b after a restart: seen at %v, want %v", got, at(0.5))
	}
	if got := s.at(sshconn.PeerState{Address: "nobody:1", Since: begin}); !got.IsZero() {
		t.Errorf("a stranger: seen at %v, want never", got)
	}
}

// While a peer stays connected, the file is written only after the folder has changed, and once an hour at most.
func TestSeenIsNotWrittenAtRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &lastSeen{state: t.TempDir(), last: map[string]time.Time{}}
		changing := make(chan struct{})
		go s.refresh(t.Context(), func(context.Context, time.Time) error {
			<-changing
			return nil
		})
		writesIn := func(hours int) (n int) {
			for range 6 * hours {
				time.Sleep(10 * time.Minute)
				synctest.Wait()
				if err := s.note([]sshconn.PeerState{{ID: sshconn.NodeID{1}, Session: new(sshconn.Session)}}, time.Now(), false); err != nil {
					t.Error(err)
				}
				if os.Remove(statefile.Seen.Path(s.state)) == nil {
					n++
				}
			}
			return n
		}
		if got := writesIn(24); got != 1 {
			t.Errorf("got %d writes in a day at rest, want one for the connection", got)
		}
		close(changing)
		if got := writesIn(3); got != 4 {
			t.Errorf("got %d writes in three hours of work, want one at once and one each hour", got)
		}
	})
}

// TestSinceWhenOutlivesTheProcess: a member that is away is so since it was last seen, not since this node's start.
func TestSinceWhenOutlivesTheProcess(t *testing.T) {
	a, b := newMachine(t, "a", nil), newMachine(t, "b", nil)
	b.joins(a)
	allKnow(t, "a b", a, b)
	connected := func() control.Member {
		list, err := a.Members(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return list[len(list)-1]
	}
	eventually(t, "b to be connected", func() string {
		if m := connected(); m.State != "connected" {
			return "it is " + m.State
		}
		return ""
	})
	b.end()
	a.end()
	again := time.Now()
	a.start()
	eventually(t, "b to be away", func() string {
		m := connected()
		if m.State == "" || m.State == "connected" {
			return "it is " + m.State
		}
		if m.Since == nil || !m.Since.Before(again) {
			t.Fatalf("after a restart: %s since %v, want it so since before %v", m.State, m.Since, again)
		}
		return ""
	})
}

// A session that ends between two periodic notes, as that of a pass does, still counts.
func TestShortSessionIsSeen(t *testing.T) {
	t.Parallel()
	a, b := newMachine(t, "a", nil), newMachine(t, "b", nil)
	b.joins(a)
	allKnow(t, "a b", a, b)
	eventually(t, "b to be connected", func() string {
		if _, peers := a.network(); len(peers) != 1 || peers[0].Route == "" {
			return fmt.Sprint(peers)
		}
		return ""
	})
	ending := time.Now()
	b.end()
	eventually(t, "b to be last seen at its end", func() string {
		if _, peers := a.network(); peers[0].Route != "" || peers[0].Since.Before(ending) {
			return fmt.Sprint(peers)
		}
		return ""
	})
}

func FuzzParseSeen(f *testing.F) {
	f.Add([]byte("azq3m7fldapwo4w7zsdptfto7e 2026-01-02T03:04:05Z\nx\n"))
	state := f.TempDir()
	f.Fuzz(func(t *testing.T, text []byte) {
		load := func(text []byte) *lastSeen {
			written := os.WriteFile(statefile.Seen.Path(state), text, 0o600)
			s, err := loadSeen(state)
			if err = errors.Join(written, err); err != nil {
				t.Fatal(err)
			}
			return s
		}
		s := load(text)
		if len(s.last) > maxSeen {
			t.Errorf("%d nodes, want at most %d", len(s.last), maxSeen)
		}
		again := load(s.text())
		if len(again.last) != len(s.last) {
			t.Errorf("read again: %d nodes, want %d", len(again.last), len(s.last))
		}
	})
}
