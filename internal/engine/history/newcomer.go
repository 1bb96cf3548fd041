package history

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"resonate/internal/engine/peers/joining"
	"resonate/internal/folder"
)

// A joining node asks on a history stream which of its files the folder has had before: see joining/outdated.go. A
// question takes several messages, so that the member searches its audit log only once for it.

const (
	maxQuestion = 1 << 19 // files; their verdicts fit into one message
	judgeTime   = time.Minute
	fileBytes   = 64 // at most so many are sent for a file, besides its path
)

// AskAbout returns the verdicts of some peers on files. The first peer that has had a file decides, and otherwise the
// first of all. AskAbout fails only if the stream to that one does. A peer that cannot search knows nothing.
func AskAbout(ctx context.Context, peers []Peer, files []joining.File) ([]joining.Verdict, error) {
	answers, errs := make([][]byte, len(peers)), make([]error, len(peers)+1)
	var asking sync.WaitGroup
	for i, peer := range peers {
		asking.Go(func() { answers[i], errs[i] = askAbout(ctx, peer, files) })
	}
	asking.Wait()
	verdicts := make([]joining.Verdict, len(files))
	for n, answer := range answers {
		for i, b := range answer {
			if v := joining.Verdict(b); n == 0 || v&^verdicts[i]&joining.Had != 0 {
				verdicts[i] = v
			}
		}
	}
	return verdicts, errs[0]
}

// askAbout returns one peer's verdicts on the first of files, or on all.
func askAbout(ctx context.Context, peer Peer, files []joining.File) (verdicts []byte, _ error) {
	c, err := dial(ctx, peer)
	if err != nil {
		return nil, err
	}
	defer c.close()
	for question := range slices.Chunk(files, maxQuestion) {
		var last message
		parts := inMessages(question)
		for i, part := range parts {
			err := c.ask(message{files: part, get: uint64(len(parts) - i)}, judgeTime, func(m message) error { last = m; return nil })
			if err != nil {
				return verdicts, context.Cause(c.ctx) // nil if the peer has reported a failure
			}
		}
		if len(last.verdicts) != len(question) {
			break
		}
		verdicts = append(verdicts, last.verdicts...)
	}
	return verdicts, nil
}

// inMessages divides files into parts that fit into a message.
func inMessages(files []joining.File) (parts [][]joining.File) {
	start, size := 0, 0
	for i, f := range files {
		if size += len(f.Path) + fileBytes; size > maxMessage/2 && i > start {
			parts, start, size = append(parts, files[start:i]), i, len(f.Path)+fileBytes
		}
	}
	return append(parts, files[start:])
}

// A question is what a joining node has asked so far.
type question struct {
	files []joining.File
	size  int
}

// add takes a part of the question. It returns the verdicts if that is the last one.
func (q *question) add(ctx context.Context, m message, judge func(context.Context, []joining.File) ([]joining.Verdict, error)) (out []byte, _ error) {
	for _, f := range m.files {
		if q.size += len(f.Path) + fileBytes; q.size > maxList || len(q.files) == maxQuestion || judge == nil {
			return nil, errors.New("so many files cannot be looked up")
		}
		if err := folder.Allowed(f.Path); err != nil {
			return nil, err
		}
		q.files = append(q.files, f)
	}
	if m.get > 1 {
		return nil, nil
	}
	verdicts, err := judge(ctx, q.files)
	*q = question{}
	for _, v := range verdicts {
		out = append(out, byte(v))
	}
	return out, err
}
