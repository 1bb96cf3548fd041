package replica

import (
	"context"
	"io"
	"sync"
	"testing"
)

// A greetingLink calls greeted when the first message was written to it.
type greetingLink struct {
	*pipe
	io.ReadWriteCloser
	greeted func()
}

func (l greetingLink) Control() io.ReadWriteCloser { return l }
func (l greetingLink) Close() error                { return l.ReadWriteCloser.Close() }

func (l greetingLink) Write(b []byte) (int, error) {
	defer l.greeted()
	return l.ReadWriteCloser.Write(b)
}

// TestNewcomerMeetsTwoMembersAtOnce has a new folder greet both members before it has their folder ID. Neither session
// may be refused: until the next attempt, the newcomer would take that member for absent.
func TestNewcomerMeetsTwoMembersAtOnce(t *testing.T) {
	t.Parallel()
	a, b, c := startNode(t, "a", tree{"f": "f"}), startNode(t, "b", nil), startNode(t, "c", nil)
	connect(a, b)
	holds(t, a.tree(), a, b)

	var sessions, greetings sync.WaitGroup
	defer sessions.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	greetings.Add(2)
	for _, member := range []*Replica{a.replica(), b.replica()} {
		here, there := newPipes(c.replica().Members().Key(), member.Members().Key(), func(int) bool { return true })
		context.AfterFunc(ctx, func() { here.Close(); there.Close() })
		sessions.Go(func() {
			if err := c.replica().Serve(ctx, greetingLink{here, here.Control(), sync.OnceFunc(greetings.Done)}); err != nil {
				t.Errorf("a session was refused: %v", err)
				cancel()
			}
		})
		sessions.Go(func() {
			greetings.Wait()
			_ = member.Serve(ctx, there) // the newcomer's side reports a refusal
		})
	}
	until(t, "the newcomer has two peers", func() bool {
		status, _ := c.replica().Status(t.Context())
		return ctx.Err() != nil || len(status.Peers) == 2 && status.Peers[0].InSync && status.Peers[1].InSync
	})
}
