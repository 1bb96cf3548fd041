package pass

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"sync"
	"time"

	"resonate/internal/control"
	"resonate/pkg/timers"
)

// At the end of a pass each side sums up what still differs, and stores the bases for merges: either may exit next. The
// peer is asked for that on a new stream, because its reports may have ended before this node's changes reached it.

const (
	finishTime = time.Minute     // limits the summing up; storing the bases may take as long as the pass may
	lateTime   = 2 * time.Second // limits both after the deadline of the pass
)

// A request asks a peer to fix a target, or else to finish the pass. It is sent as a line of JSON.
type request struct {
	Target int   `json:"target,omitempty"` // its number
	Millis int64 `json:"millis,omitempty"` // how long ago the pass began
}

// maxRequest limits the line of a request, in bytes.
const maxRequest = 1 << 10

// finish ends the pass on all sides, and gives each peer that was reached its details.
func (r *run) finish(pass context.Context, f Folder) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(pass))
	defer cancel()
	summing, endSumming := context.WithTimeout(ctx, finishTime)
	defer endSumming()
	var wg sync.WaitGroup
	for _, p := range r.peers {
		if p.ID == "" || p.State == "self" {
			continue
		}
		p.details = new(control.PassDetails)
		wg.Go(func() {
			if side, err := f.AfterPass(summing, p.ID, r.begun); err == nil {
				p.details.Here = &side
			}
		})
		if p.State == "connected" && !p.silent.Load() {
			wg.Go(func() { p.details.There = r.finishThere(ctx, p) })
		}
	}
	wg.Go(func() { _ = f.AwaitBases(ctx) }) // a missing base only turns a merge into a conflict copy
	defer context.AfterFunc(pass, func() {
		if errors.Is(pass.Err(), context.DeadlineExceeded) {
			_ = timers.Sleep(ctx, lateTime)
		}
		cancel()
	})()
	wg.Wait()
}

// finishThere returns a peer's side of the pass, or nil. It waits until the peer has stored its bases.
func (r *run) finishThere(ctx context.Context, p *peer) (side *control.PassSide) {
	maxWait := finishTime
	if p.cause != "" { // it may have been given up for its silence
		maxWait = retryTime
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	unanswered := time.AfterFunc(maxWait, cancel)
	defer unanswered.Stop()
	stream, err := r.open(ctx, p.ID)
	if err != nil {
		return nil
	}
	defer stream.Close()
	defer context.AfterFunc(ctx, func() { stream.Close() })()
	if json.NewEncoder(stream).Encode(request{Millis: time.Since(r.begun).Milliseconds() + 1}) != nil {
		return nil
	}
	readReports(stream, func(there report) {
		if there.Side != nil {
			unanswered.Stop()
			side = there.Side
			side.Shorten(control.MaxPassList)
		}
	})
	return side
}

// readRequests calls fix for each target, until the request to finish. It then returns when the pass began. It fails if
// the stream ends first.
func readRequests(stream io.Reader, fix func(number int)) (begun time.Time, err error) {
	for lines := bufio.NewReaderSize(stream, maxRequest); ; {
		line, err := lines.ReadSlice('\n')
		var q request
		if err == nil {
			err = json.Unmarshal(line, &q)
		}
		if err != nil || q.Target <= 0 {
			return time.Now().Add(-time.Duration(q.Millis) * time.Millisecond), err
		}
		fix(q.Target)
	}
}

// finishHere answers a request.
func finishHere(ctx context.Context, f Folder, id string, begun time.Time, stream io.Writer) {
	if side, err := f.AfterPass(ctx, id, begun); err == nil {
		_, _ = stream.Write(sideLine(side)) // the peer reports that it is missing
	}
	_ = f.AwaitBases(ctx) // the peer has stopped waiting
}

// sideLine encodes a report with as much of a side's lists as fits a line.
func sideLine(side control.PassSide) []byte {
	for n := control.MaxPassList / 2; ; n /= 2 {
		line, _ := json.Marshal(report{Side: &side}) // it has only strings and numbers
		if len(line) < maxReport-1 {
			return append(line, '\n')
		}
		side.Shorten(n)
	}
}
