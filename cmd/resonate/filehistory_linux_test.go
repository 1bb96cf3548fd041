package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	mrand "math/rand/v2"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"resonate/internal/control"
	"resonate/internal/folder/audit"
	"resonate/internal/test/safety"
	"resonate/merkle"
)

// filePaths are the files that the scripts replace.
var filePaths = []string{"p", "q"}

// A fileEvent is a script's observation of a path. Contents are named by their hashes; "" is none.
type fileEvent struct {
	what fileWhat
	over string // the previous content
	made string // the new content
}

type fileWhat string

const (
	putDone    fileWhat = "put"
	putPerhaps fileWhat = "put, perhaps" // nobody knows: it may be done at any time, if over is there then
	putRefused fileWhat = "put refused"  // because over is there
	fileRead   fileWhat = "read"         // over, when all was over
)

// fileModel is a register that is compared and swapped.
var fileModel = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		e := input.(fileEvent)
		switch there := state == e.over; {
		case there && (e.what == putDone || e.what == putPerhaps):
			return true, e.made
		default:
			return there || e.what == putPerhaps, state
		}
	},
	DescribeOperation: func(input, _ any) string {
		e := input.(fileEvent)
		return fmt.Sprintf("%s %.8s %.8s", e.what, e.over, e.made)
	},
}

// noteFile writes down an event that happened between two times; without an end, at any time since.
func (p *lockPlay) noteFile(path string, e fileEvent, call, end time.Time) {
	o := porcupine.Operation{Input: e, Call: int64(call.Sub(p.begun)), Return: math.MaxInt64 / 2}
	if !end.IsZero() {
		o.Return = int64(end.Sub(p.begun))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.counts[string(e.what)]++
	p.files[path] = append(p.files[path], o)
}

// scribe replaces files over what it knows of them, each time with a content that nobody else puts, until ctx ends.
func (p *lockPlay) scribe(ctx context.Context, r *mrand.Rand, who int) {
	known := map[string]string{}
	for n := 0; ctx.Err() == nil; n++ {
		path := filePaths[r.IntN(len(filePaths))]
		if r.IntN(2) == 0 {
			known[path] = p.get(r, path, known[path])
		}
		known[path] = p.replace(r, path, known[path], fmt.Sprintf("%d by script %d\n", n, who))
		pause(time.Duration(r.IntN(100)) * time.Millisecond)
	}
}

// puts waits until scripts have put n more files: in these, all that was killed or cut off has its part again.
func (p *lockPlay) puts(n int) {
	p.t.Helper()
	done := func() int {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.counts[string(putDone)]
	}
	before := done()
	p.until(time.Minute, func() error {
		if now := done(); now < before+n {
			return fmt.Errorf("%d files were put since all is well, want %d", now-before, n)
		}
		return nil
	})
}

// get returns the hash of some node's version of a path, which may be stale. Without a response it returns the known
// hash.
func (p *lockPlay) get(r *mrand.Rand, path, known string) string {
	ctx, cancel := context.WithTimeout(context.Background(), askFor)
	defer cancel()
	a, err := p.all[r.IntN(len(p.all))].file(ctx, http.MethodGet, path, nil)
	switch {
	case err == nil && a.status == http.StatusOK:
		if hashOf(a.text) != a.etag {
			safety.Errorf(p.t, "%s: got %q under the hash %s", path, a.text, a.etag)
		}
		return a.etag
	case err == nil && a.status == http.StatusNotFound:
		return ""
	}
	p.count("get: no answer")
	return known
}

// replace overwrites the known version of a path with a text, and returns the version that is known afterwards.
func (p *lockPlay) replace(r *mrand.Rand, path, over, text string) string {
	e := fileEvent{putDone, over, hashOf(text)}
	condition := []string{"If-Match", over}
	if over == "" {
		condition = []string{"If-None-Match", "*"}
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second+time.Duration(r.Int64N(int64(askFor-time.Second))))
	defer cancel()
	call := time.Now()
	a, err := p.all[r.IntN(len(p.all))].file(ctx, http.MethodPut, path+"?wait=5s", strings.NewReader(text), condition...)
	switch end := time.Now(); {
	case errors.Is(err, errNotAsked):
	case err == nil && a.status < http.StatusBadRequest:
		p.noteFile(path, e, call, end)
		return e.made
	case err == nil && a.status == http.StatusPreconditionFailed:
		e = fileEvent{what: putRefused}
		if a.Current != nil {
			e.over = a.Current.Hash
		}
		p.noteFile(path, e, call, end)
		return e.over
	case err == nil && (a.status < http.StatusInternalServerError || a.Error == "NO_LEADER"):
		p.count("put: " + a.Error)
	default:
		e.what = putPerhaps
		p.noteFile(path, e, call, time.Time{})
	}
	return over
}

// hashOf returns the hash of a file that has a text.
func hashOf(text string) string {
	blocks, _, err := merkle.Split(strings.NewReader(text), nil)
	if err != nil {
		panic(err) // of a string
	}
	return blocks.Root().String()
}

// fileVerdict waits until all nodes agree. It then checks each path's responses, and the versions that each node
// accepted.
func (p *lockPlay) fileVerdict() {
	p.t.Helper()
	if len(p.daemons) > 1 { // the last member may still dial the addresses of the others
		p.mustAgree()
	}
	for _, path := range filePaths {
		now := time.Now()
		a, err := p.daemons[0].file(context.Background(), http.MethodGet, path, nil)
		if err != nil || a.status != http.StatusOK && a.status != http.StatusNotFound {
			p.t.Fatalf("%s at the end: got %+v, %v", path, a, err)
		}
		p.noteFile(path, fileEvent{what: fileRead, over: a.etag}, now, time.Now())
		p.check(path, fileModel, seenOf(p.files[path]))
		for _, d := range p.daemons {
			p.checkAccepted(d, path)
		}
	}
}

// seenOf leaves out of a history what may have been put and was never seen by anybody: it has come to nothing, or comes
// last.
func seenOf(history []porcupine.Operation) []porcupine.Operation {
	seen := map[string]bool{}
	for _, o := range history {
		seen[o.Input.(fileEvent).over] = true
	}
	return slices.DeleteFunc(history, func(o porcupine.Operation) bool {
		e := o.Input.(fileEvent)
		return e.what == putPerhaps && !seen[e.made]
	})
}

// An accepted is a version that a node took for the newest.
type accepted struct {
	author merkle.NodeID
	stamp  merkle.Stamp
	token  merkle.Token
	text   string // how the hash of its content begins
}

// checkAccepted checks that a node has accepted the versions of a path in the order in which their authors had its
// lock, each time that it ran: so all nodes have had them in one order.
func (p *lockPlay) checkAccepted(d *daemon, path string) {
	place, err := control.FlushAudit(context.Background(), d.client)
	if err != nil {
		p.t.Fatal(err)
	}
	self, err := merkle.ParseNodeID(filepath.Base(place.State))
	if err != nil {
		p.t.Fatal(err)
	}
	var last accepted
	_, err = audit.Read(filepath.Join(place.State, "audit"), func(it audit.Item) error {
		switch it.Kind {
		case audit.Started: // what it knew last may have been lost
			last = accepted{}
		case audit.Published, audit.Applied, audit.Recovered:
			if it.Path != path {
				break
			}
			next := accepted{cmp.Or(it.Author, it.Peer, self), it.Stamp, it.Token, it.Content.String()}
			if next.author == last.author && next.stamp < last.stamp || next.author != last.author && next.token.Compare(last.token) <= 0 {
				safety.Errorf(p.t, "%s has accepted, at %s, %v after %v", d.name, path, next, last)
			}
			last = next
			p.count("accepted")
		}
		return nil
	})
	if err != nil {
		p.t.Fatal(err)
	}
}
