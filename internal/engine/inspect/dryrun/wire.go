package dryrun

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"
)

const (
	maxLine      = 1 << 20
	maxLineTexts = maxLine / 2      // how many bytes of texts and earlier versions a line has, before base64
	maxTexts     = 16 << 20         // how many bytes of texts a listing has
	maxSkipped   = 64 << 10         // how many bytes login scripts may print before a listing
	aliveTime    = 2 * time.Second  // between signs of life
	silenceTime  = 30 * time.Second // after which a reader gives up
)

// Write sends the listing that list makes, or its error. It returns an error only if w fails.
func Write(w io.Writer, list func() (Listing, error)) error {
	var mu sync.Mutex
	out := bufio.NewWriter(w)
	send := func(l listingLine, flush bool) error {
		mu.Lock()
		defer mu.Unlock()
		if err := json.NewEncoder(out).Encode(l); err != nil || !flush {
			return err
		}
		return out.Flush()
	}
	done := make(chan struct{})
	var alive sync.WaitGroup
	defer alive.Wait()
	defer close(done)
	alive.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(aliveTime):
				_ = send(listingLine{}, true) // out keeps the error
			}
		}
	})
	l, err := list()
	if err != nil {
		return send(listingLine{Error: err.Error()}, true)
	}
	if err := send(listingLine{Header: &l.Header}, true); err != nil {
		return err
	}
	budget := maxTexts
	for it, err := range l.Items {
		if err != nil {
			return send(listingLine{Error: err.Error()}, true)
		}
		if err := send(lineOf(it, &budget), false); err != nil {
			return err
		}
	}
	return send(listingLine{End: true}, true)
}

// Read reads the header of a listing. Its items are read as they are used, once. Read closes r only to give up on a
// silent sender. The error wraps errors.ErrUnsupported if the sender is too old.
func Read(r io.ReadCloser) (Listing, error) {
	in := &reader{from: r, lines: bufio.NewScanner(r), skippable: maxSkipped}
	in.lines.Buffer(nil, maxLine)
	first, err := in.next()
	if err == nil && first.Header == nil {
		err = errors.New("the list of files has no header")
	} else if err == nil && first.Header.Node == nil {
		err = fmt.Errorf("the list of files is of an old release: %w", errors.ErrUnsupported)
	}
	if err != nil {
		return Listing{}, err
	}
	in.skippable = 0
	return Listing{Header: *first.Header, Items: func(yield func(Item, error) bool) {
		for last, budget := "", maxTexts; ; {
			l, err := in.next()
			if err != nil {
				yield(Item{}, err)
			}
			if err != nil || l.End {
				return
			}
			it, err := l.item(&budget)
			switch {
			case err != nil:
				err = fmt.Errorf("the list of files has an invalid line: %w", err)
			case ComparePaths(last, it.Path) >= 0:
				err = errors.New("the list of files is not sorted")
			}
			if last = it.Path; !yield(it, err) || err != nil {
				return
			}
		}
	}}, nil
}

type reader struct {
	from      io.Closer
	lines     *bufio.Scanner
	skippable int // how many more bytes may be something other than JSON
}

// next returns the next line that is more than a sign of life.
func (r *reader) next() (listingLine, error) {
	for {
		silent := time.AfterFunc(silenceTime, func() { r.from.Close() })
		ok := r.lines.Scan()
		var l listingLine
		switch {
		case !silent.Stop():
			return l, fmt.Errorf("no answer for %v", silenceTime)
		case !ok:
			return l, cmp.Or(r.lines.Err(), io.ErrUnexpectedEOF)
		case json.Unmarshal(r.lines.Bytes(), &l) != nil:
			if r.skippable -= len(r.lines.Bytes()) + 1; r.skippable < 0 {
				return l, fmt.Errorf("unexpected output instead of a list of files: %.60q", r.lines.Bytes())
			}
		case l.Error != "":
			return l, errors.New(l.Error)
		case l.Header != nil || l.Path != nil || l.End:
			return l, nil
		}
	}
}
