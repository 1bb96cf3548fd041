package pass

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"resonate/internal/control"
	"resonate/internal/test/level"
	"resonate/pkg/timers"
)

// A fake is a folder whose status is a function of the time since the test began.
type fake struct {
	begun    time.Time
	scan     time.Duration
	publish  time.Duration
	status   func(since time.Duration, s *control.Status, p *control.Peer)
	arrivals func(since time.Duration) control.Arrivals // of a fixed target; nil: it is never fixed
}

func (f fake) PassTarget(string) control.PassTarget {
	return func(ctx context.Context, fix bool) (control.Arrivals, error) {
		if fix && f.arrivals != nil {
			return f.arrivals(time.Since(f.begun)), nil
		}
		return control.Arrivals{}, nil
	}
}

func (f fake) BriefStatus(context.Context) (control.Status, error) {
	s, p := control.Status{}, control.Peer{ID: "id", Address: "addr", State: "connected", InSync: true}
	if f.status != nil {
		f.status(time.Since(f.begun), &s, &p)
	}
	s.Peers = append(s.Peers, p)
	return s, nil
}

func (f fake) Scan(ctx context.Context) error {
	select {
	case <-ctx.Done():
	case <-time.After(f.scan):
	}
	return ctx.Err()
}

func (f fake) Publish(ctx context.Context) error { return timers.Sleep(ctx, f.publish) }

func (f fake) AfterPass(_ context.Context, _ string, since time.Time) (control.PassSide, error) {
	if off := since.Sub(f.begun).Abs(); off > 10*time.Millisecond {
		return control.PassSide{}, fmt.Errorf("the start of the pass is off by %v", off)
	}
	return control.PassSide{Ignored: 1}, nil
}

func (fake) AwaitBases(context.Context) error { return nil }

func (fake) Wait(ctx context.Context, _ string) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestRun(t *testing.T) {
	type status = func(time.Duration, *control.Status, *control.Peer)
	away := func(p *control.Peer) {
		p.State, p.InSync, p.Error, p.NextTry = "away", false, "refused", new(time.Time)
	}
	busy := func(d time.Duration, s *control.Status, p *control.Peer) {
		s.Roots.State, s.BytesReceived, p.InSync, p.ToReceive.Files = d.String(), uint64(d), false, 1
	}
	// fetching is a target of one file that takes so long, and then has a problem or none.
	fetching := func(takes time.Duration, problem string) func(time.Duration) control.Arrivals {
		return func(d time.Duration) control.Arrivals {
			if d < takes {
				return control.Arrivals{Fixed: true, Busy: true, Left: 1, Fetching: true}
			}
			return control.Arrivals{Fixed: true, Busy: true, Problem: problem}
		}
	}
	for name, row := range map[string]struct {
		here, there status
		scan        time.Duration                        // of the peer
		publish     time.Duration                        // of the peer
		arrivals    func(time.Duration) control.Arrivals // here; the peer has nothing to receive
		silent      bool
		took        time.Duration
		cause       string
	}{
		"in sync":                            {},
		"equal roots during the peer's scan": {scan: 3 * stallTime, took: 3 * stallTime},
		"a dead peer": {
			here: func(_ time.Duration, _ *control.Status, p *control.Peer) { away(p) },
			took: retryTime, cause: "refused",
		},
		"a peer that dies during its scan": {
			here: func(d time.Duration, _ *control.Status, p *control.Peer) {
				if d > time.Minute {
					away(p)
				}
			},
			scan: time.Hour, took: time.Minute + retryTime, cause: "refused",
		},
		"a peer that comes late": {
			here: func(d time.Duration, _ *control.Status, p *control.Peer) {
				if d < retryTime/2 {
					away(p)
				}
			},
			took: retryTime / 2,
		},
		"a slow transfer": {
			here: func(d time.Duration, s *control.Status, p *control.Peer) {
				s.BytesReceived, p.InSync = uint64(d/(stallTime/2)), d > 3*stallTime
			},
			arrivals: fetching(time.Hour, ""),
			took:     3 * stallTime,
		},
		"a stalled transfer": {
			here: func(_ time.Duration, _ *control.Status, p *control.Peer) { p.InSync, p.ToSend.Files = false, 3 },
			took: stallTime, cause: "no progress for a minute; files left to send: 3",
		},
		"trees that stay different": {
			here: func(_ time.Duration, _ *control.Status, p *control.Peer) { p.InSync = false },
			took: stallTime, cause: "not confirmed to be equal",
		},
		"equal trees are awaited unless the folder changes": {
			here:     func(_ time.Duration, _ *control.Status, p *control.Peer) { p.InSync = false },
			arrivals: func(time.Duration) control.Arrivals { return control.Arrivals{Fixed: true} },
			took:     stallTime, cause: "not confirmed to be equal",
		},
		"a slow target in a busy folder": {
			here: busy, there: busy, arrivals: fetching(3*stallTime, ""), took: 3*stallTime + 2*followTime + time.Second,
		},
		"a file that changes too fast": {
			here: busy, there: busy, arrivals: fetching(time.Second, "db: too fast"),
			took: time.Second + followTime + problemTime, cause: "db: too fast",
		},
		"a target that is stuck in a busy folder": {
			here: busy, there: busy, arrivals: func(time.Duration) control.Arrivals { return control.Arrivals{Fixed: true, Busy: true, Left: 1} },
			took: stallTime, cause: "no progress for a minute",
		},
		"a change that is never published in a busy folder": {
			here: busy, there: busy, arrivals: fetching(0, ""), publish: time.Hour,
			took: 2 * stallTime, cause: "no progress for a minute",
		},
		"a peer that never publishes": {publish: time.Hour, took: stallTime, cause: "on that machine: changes are still being read"},
		"changes held at the peer": {
			there: func(_ time.Duration, s *control.Status, _ *control.Peer) { s.State = "held" },
			took:  problemTime, cause: "on that machine: changes are held",
		},
		"held changes, and others that wait for a lock": {
			there:   func(_ time.Duration, s *control.Status, _ *control.Peer) { s.State = "held" },
			publish: 10 * time.Second, took: 10*time.Second + problemTime, cause: "changes are held",
		},
		"held changes, and others that never get their lock": {
			there:   func(_ time.Duration, s *control.Status, _ *control.Peer) { s.State = "held" },
			publish: time.Hour, took: lockTime, cause: "changes are held",
		},
		"a blocked file, while others are received": {
			here: func(_ time.Duration, s *control.Status, _ *control.Peer) { s.Blocked = "f: unreadable" },
			arrivals: func(d time.Duration) control.Arrivals {
				return control.Arrivals{Fixed: true, Left: max(0, 100-int(d/time.Second))}
			},
			took: 100*time.Second + problemTime, cause: "f: unreadable",
		},
		"a file that the peer keeps failing at, after it was in sync": {
			here: func(d time.Duration, s *control.Status, p *control.Peer) {
				s.BytesSent, p.InSync, p.ToSend.Files = uint64(d/(stallTime/2)), false, 1
			},
			there: func(d time.Duration, s *control.Status, _ *control.Peer) {
				if d > time.Second {
					s.Blocked = "f: it keeps changing"
				}
			},
			took: problemTime, cause: "on that machine: f: it keeps changing",
		},
		"a peer that cannot be dialled is not awaited": {
			here: func(_ time.Duration, s *control.Status, _ *control.Peer) {
				s.Peers = []control.Peer{{ID: "other", State: "away"}}
			},
		},
		"the scan of a peer that sends no reports": {
			here:   func(d time.Duration, _ *control.Status, p *control.Peer) { p.RootSent = d > 20*time.Second },
			silent: true, took: 20*time.Second + guessTime,
		},
		"a guest in a busy folder": {
			here: func(d time.Duration, s *control.Status, p *control.Peer) {
				busy(d, s, p)
				p.RootSent = d > 20*time.Second
			},
			silent: true, arrivals: fetching(0, ""), took: 20*time.Second + 2*followTime + time.Second,
		},
		"a guest, and a file that changes too fast": {
			here: func(d time.Duration, s *control.Status, p *control.Peer) {
				busy(d, s, p)
				p.RootSent = true
			},
			silent: true, arrivals: fetching(time.Second, "db: too fast"),
			took: time.Second + followTime + problemTime, cause: "db: too fast",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				begun := time.Now()
				arrivals, nothing := row.arrivals, func(time.Duration) control.Arrivals { return control.Arrivals{Fixed: true} }
				if arrivals == nil {
					arrivals = nothing
				}
				open := func(context.Context, string) (io.ReadWriteCloser, error) {
					if row.silent {
						return nil, errors.ErrUnsupported
					}
					local, remote := net.Pipe()
					go Serve(t.Context(), fake{begun, row.scan, row.publish, row.there, nothing}, "id", remote)
					return local, nil
				}
				list, err := Run(t.Context(), fake{begun, 0, 0, row.here, arrivals}, open, nil)
				if err != nil {
					t.Fatal(err)
				}
				got, took := list[len(list)-1], time.Since(begun)
				if got.InSync != (row.cause == "") || !strings.Contains(got.Cause, row.cause) {
					t.Errorf("got %+v, want the cause %q", got, row.cause)
				}
				if d := got.Details; got.InSync && (d.Here == nil || (d.There == nil) != row.silent) {
					t.Errorf("got the details %+v, want those of each side that can report", d)
				}
				if took < row.took-time.Second || took > row.took+2*time.Second {
					t.Errorf("took %v, want %v", took, row.took)
				}
			})
		})
	}
}

func FuzzReadReports(f *testing.F) {
	f.Add(`{"scanned":true,"synced":false,"problem":"x"}` + "\n")
	f.Add(`{"side":{"differences":[{"path":"a","path_base64":"/w=="}],"merged":[{"path":"b"}]}}` + "\n")
	f.Fuzz(func(t *testing.T, text string) {
		readReports(strings.NewReader(text), func(r report) {
			if len(r.Problem) > 3*maxReport { // JSON replaces an invalid byte by three
				t.Errorf("got a problem of %d bytes", len(r.Problem))
			}
		})
	})
}

// A slowBases is a folder that takes a while to store its bases.
type slowBases struct {
	fake
	takes time.Duration
}

func (f slowBases) AwaitBases(ctx context.Context) error { return timers.Sleep(ctx, f.takes) }

func TestPassWaitsForTheBasesOfBothSides(t *testing.T) {
	for _, row := range []struct{ here, there, timeout, took time.Duration }{
		{here: 9 * time.Second, timeout: time.Hour, took: 9 * time.Second},
		{there: 9 * time.Second, timeout: time.Hour, took: 9 * time.Second},
		{here: 3 * finishTime, timeout: time.Hour, took: 3 * finishTime},
		{there: 3 * finishTime, timeout: time.Hour, took: 3 * finishTime},
		{there: time.Hour, timeout: 5 * time.Second, took: 5*time.Second + lateTime},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := fake{begun: time.Now()}
			open := func(context.Context, string) (io.ReadWriteCloser, error) {
				local, remote := net.Pipe()
				go Serve(t.Context(), slowBases{f, row.there}, "id", remote)
				return local, nil
			}
			ctx, cancel := context.WithTimeout(t.Context(), row.timeout)
			defer cancel()
			list, err := Run(ctx, slowBases{f, row.here}, open, nil)
			if took := time.Since(f.begun); err != nil || !list[0].InSync || list[0].Details.There == nil || (took-row.took).Abs() > time.Second {
				t.Errorf("%+v: got %+v, %v after %v", row, list, err, took)
			}
		})
	}
}

func TestLongListsFitALine(t *testing.T) {
	level.E2E(t)
	for _, length := range []int{10, 2000, 64 << 10} {
		side := control.PassSide{DifferencesMore: 7}
		for range control.MaxPassList {
			path := strings.Repeat("\xff", length)
			side.Differences = append(side.Differences, control.PassDifference{Path: path})
			side.Merged = append(side.Merged, control.PassMerge{Path: path})
		}
		var got control.PassSide
		readReports(bytes.NewReader(sideLine(side)), func(r report) { got = *r.Side })
		if d, m := len(got.Differences)+got.DifferencesMore, len(got.Merged)+got.MergedMore; d != control.MaxPassList+7 || m != control.MaxPassList {
			t.Errorf("paths of %d bytes: got %d differences and %d merges", length, d, m)
		}
		if length < 10000 && got.Differences[0] != side.Differences[0] {
			t.Errorf("paths of %d bytes: the first one has changed", length)
		}
	}
}

func FuzzReadRequest(f *testing.F) {
	f.Add(`{"target":1}` + "\n" + `{"millis":5}` + "\n")
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := readRequests(strings.NewReader(text), func(int) {}); err == nil && strings.IndexByte(text, '\n') >= maxRequest {
			t.Error("a request over the limit was read")
		}
	})
}
