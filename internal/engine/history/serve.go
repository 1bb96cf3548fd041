package history

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"resonate/internal/folder"
	"resonate/merkle"
)

// A serving is the answering end of a history stream.
type serving struct {
	*Restorer
	conn     *conn
	asker    Requester
	withheld bool      // a version was left out because the asker came later
	listed   []version // a peer can ask only for these
	past     *replayedLog
	modes    notedModes
	question question
}

// Serve answers a peer's requests on a history stream until that ends.
func (r *Restorer) Serve(ctx context.Context, stream io.ReadWriter, asker Requester) error {
	s := &serving{Restorer: r, conn: newConn(stream, stream), asker: asker}
	for {
		m, err := s.conn.read()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		last := message{end: true}
		if len(m.files) > 0 && m.passOn && s.Judge != nil && asker.Others != nil {
			last.verdicts, err = s.question.add(ctx, m, s.judgeWithOthers)
		} else if len(m.files) > 0 {
			last.verdicts, err = s.question.add(ctx, m, s.Judge)
		} else if m.get == 0 {
			last.time, err = s.list(ctx, m)
			last.older = err == nil && s.hasOlder(ctx)
		} else {
			err = s.get(ctx, m.get)
		}
		if err != nil {
			last = message{failure: err.Error()[:min(len(err.Error()), maxText)]}
		}
		if err := s.conn.send(last); err != nil {
			return err
		}
	}
}

// list answers a request for a list. cut is that of a window, in microseconds since 1970, or 0.
func (s *serving) list(ctx context.Context, request message) (cut int64, _ error) {
	s.listed = nil
	paths := request.only
	for _, p := range append([]string{request.path}, paths...) {
		if err := folder.Allowed(p); p != "" && err != nil {
			return 0, err
		}
	}
	switch {
	case request.last > 0:
		last, before, err := s.History.LastKept(ctx, request.path, int(request.last), request.absent)
		if err != nil {
			return 0, err
		}
		if paths = last; before.After(s.asker.Arrival.Time) {
			cut = before.UnixMicro()
		}
	case len(paths) == 0:
		paths = []string{request.path}
	}
	return cut, s.listPaths(pathSetOf(paths...))
}

// hasOlder reports whether the history has versions that the asker came too late for. It looks at the whole history,
// so that the answer does not confirm a name that the asker has guessed.
func (s *serving) hasOlder(ctx context.Context) bool {
	if s.asker.Arrival.IsZero() {
		return false
	}
	use, _ := s.History.Totals.Use(ctx) // without totals, the asker only lacks a hint
	return s.withheld || use.Versions > 0 && use.Oldest.Before(s.asker.Arrival.Time)
}

func (s *serving) listPaths(paths pathSet) error {
	all, err := s.local(paths)
	if err != nil || len(all) == 0 {
		return err
	}
	wanted := pathsOf(all, paths)
	if !paths[""] {
		wanted = paths // so that the directories above them are known, too
	}
	if s.past, err = readPast(s.Host, wanted); err != nil {
		return err
	}
	if s.modes, err = s.Modes.read(all); err != nil {
		return err
	}
	for _, v := range all {
		if !s.shares(v) {
			continue
		}
		if !s.asker.mayHave(s.past, v) {
			s.withheld = true
			continue
		}
		m := message{path: v.Path, time: v.Time.UnixMicro(), attrs: merkle.Attributes{Kind: v.kind, Size: v.Size, MTime: v.MTime.UnixNano()}}
		if v.kind == merkle.Dir {
			if m.attrs, err = s.History.KeptAttributes(v.HistoryVersion); err != nil {
				continue // it was trimmed meanwhile
			}
			m.attrs = s.modes.complete(v, m.attrs)
		}
		if err := s.conn.write(m); err != nil {
			return err
		}
		s.listed = append(s.listed, v)
	}
	return nil
}

// shares reports whether a peer may know of a version. It may not if the path is private or ignored here, or was never
// synced. Before the audit begins, only what recovery has found counts as never synced.
func (s *serving) shares(v version) bool {
	if _, _, unnamed := s.History.Unnamed(v.HistoryVersion); unnamed || folder.IsOurs(v.Path) {
		return false // no rule could match its name
	}
	if s.Folder.Rules.Ignored(v.Path, v.kind == merkle.Dir) {
		return false
	}
	if n, whole := s.past.find(v.Path); whole || len(n.states) > 0 {
		return true
	}
	return !s.ReceiveOnly && v.Time.Before(s.past.begins) && !strings.HasPrefix(v.Path, "lost+found/")
}

var errNotShared = errors.New("that version is not shared")

func (s *serving) get(ctx context.Context, number uint64) error {
	if number > uint64(len(s.listed)) {
		return fmt.Errorf("version %d was not listed", number)
	}
	v := s.listed[number-1]
	if !s.shares(v) { // the rules may have changed
		return errNotShared
	}
	if s.ReceiveOnly && v.kind == merkle.File {
		if err := s.wasSynced(ctx, v); err != nil {
			return err
		}
	}
	begin := func(a merkle.Attributes) error { return s.conn.send(message{attrs: s.modes.complete(v, a)}) }
	err := s.History.ReadKept(ctx, v.HistoryVersion, begin, s)
	if isGone(err) {
		return errNotKept
	}
	return err
}

// wasSynced fails unless the audit shows that a path once had the content of a version.
func (s *serving) wasSynced(ctx context.Context, v version) error {
	r, w := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.CloseWithError(s.History.ReadKept(ctx, v.HistoryVersion, func(merkle.Attributes) error { return nil }, w))
	}()
	list, _, err := merkle.Split(r, nil)
	r.Close()
	<-done
	if err == nil && !s.past.of(v.Path).had(auditHash(list)) {
		err = fmt.Errorf("%w: it may be a local change of a receive-only node", errNotShared)
	}
	return err
}

var zeros [chunk]byte

// Write sends a part of a content.
func (s *serving) Write(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		m := message{data: p[n:min(len(p), n+chunk)]}
		n += len(m.data)
		if bytes.Equal(m.data, zeros[:len(m.data)]) {
			m = message{zeros: int64(len(m.data))}
		}
		err = s.conn.send(m)
	}
	return n, err
}
