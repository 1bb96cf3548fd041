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
//
// A member knows nothing of the time before it came, and the joining node may have no other connection yet. So one
// member passes the question on to its own peers. They do not pass it on again.

const (
	maxQuestion = 1 << 19 // files; their verdicts fit into one message
	judgeTime   = time.Minute
	passOnTime  = judgeTime / 3 // the asker must not give up on a member that waits for a silent one
	fileBytes   = 64            // at most so many are sent for a file, besides its path
)

// AskAbout returns the verdicts of some peers on files, as combine makes them. The first peer also asks its own peers.
// AskAbout fails only if the stream to that one does. A peer that cannot search knows nothing.
func AskAbout(ctx context.Context, peers []Peer, files []joining.File) ([]joining.Verdict, error) {
	answers, err := askAll(ctx, peers, files, true)
	verdicts := make([]joining.Verdict, len(files))
	if len(answers) > 0 {
		copy(verdicts, answers[0])
		combine(verdicts, answers[1:])
	}
	return verdicts, err
}

// combine completes the verdicts on the files that one member has never had with the answers of others. Among those,
// one that calls a file outdated wins, because the others may be behind, or be joining with the same old copy.
func combine(verdicts []joining.Verdict, answers [][]joining.Verdict) {
	for i, first := range verdicts {
		for _, answer := range answers {
			if first&joining.Had != 0 || i >= len(answer) || answer[i]&joining.Had == 0 {
				continue
			}
			if verdicts[i] = answer[i]; answer[i]&(joining.Gone|joining.Replaced) != 0 {
				break
			}
		}
	}
}

// askAll returns the answer of each peer, and the error of the first. passOn is for the first alone. It returns what it
// has when ctx ends, because a stream to a frozen peer ends only with the connection.
func askAll(ctx context.Context, peers []Peer, files []joining.File, passOn bool) (_ [][]joining.Verdict, err error) {
	answers, arrived := make([][]joining.Verdict, len(peers)), make(chan func(), len(peers))
	for i, peer := range peers {
		go func() {
			answer, failed := askAbout(ctx, peer, files, passOn && i == 0)
			arrived <- func() {
				if answers[i] = answer; i == 0 {
					err = failed
				}
			}
		}()
	}
	for range peers {
		select {
		case record := <-arrived:
			record()
		case <-ctx.Done():
			return answers, context.Cause(ctx)
		}
	}
	return answers, err
}

// askAbout returns one peer's verdicts on the first of files, or on all.
func askAbout(ctx context.Context, peer Peer, files []joining.File, passOn bool) (verdicts []joining.Verdict, _ error) {
	c, err := dial(ctx, peer)
	if err != nil {
		return nil, err
	}
	defer c.close()
	for question := range slices.Chunk(files, maxQuestion) {
		var last message
		parts := inMessages(question)
		for i, part := range parts {
			request := message{files: part, get: uint64(len(parts) - i), passOn: passOn}
			err := c.ask(request, judgeTime, func(m message) error { last = m; return nil })
			if err != nil {
				return verdicts, context.Cause(c.ctx) // nil if the peer has reported a failure
			}
		}
		if len(last.verdicts) != len(question) {
			break
		}
		for _, b := range last.verdicts {
			verdicts = append(verdicts, joining.Verdict(b))
		}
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

// judgeWithOthers is Judge, with what the other members add in time. It does without those that fail.
func (s *serving) judgeWithOthers(ctx context.Context, files []joining.File) ([]joining.Verdict, error) {
	limited, cancel := context.WithTimeout(ctx, passOnTime)
	defer cancel()
	var answers [][]joining.Verdict
	var asking sync.WaitGroup
	asking.Go(func() { answers, _ = askAll(limited, s.asker.Others(limited), files, false) })
	verdicts, err := s.Judge(ctx, files)
	asking.Wait()
	combine(verdicts, answers)
	return verdicts, err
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
