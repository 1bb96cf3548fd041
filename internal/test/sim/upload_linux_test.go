package sim

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/node/userlocks"
	"resonate/internal/test/level"
	"resonate/pkg/fs/safefs"
)

// The judge does not follow the uploads of this file, so its tests compare the folders themselves.

const threeVoters = "cluster locks\nnode A\nnode B\nnode C\nsleep 30s\nagree"

// upload creates a file as the HTTP API does, if it does not exist. It waits for the lock for wait, and for the answer
// five seconds longer.
func (n *node) upload(path, content string, wait time.Duration) (err error) {
	d := n.daemon
	ctx, cancel := context.WithTimeout(n.c.ctx, wait+10*time.Second) // the lock service gets 8 s beyond the wait
	defer cancel()
	d.on(func() {
		l := userlocks.New(userlocks.Config{LockService: d.lockService, Replica: d.replica, Notes: userlocks.NewNotes(d.replica), Log: slog.New(slog.DiscardHandler)})
		_, _, err = l.Files().Put(ctx, control.FilePut{Path: path, Absent: true, Wait: wait}, strings.NewReader(content))
	})
	return err
}

// refuseNewFiles keeps nodes from putting new files in place, until the function that it returns is called.
func refuseNewFiles(nodes ...*node) (end func()) {
	refusing := true
	for _, n := range nodes {
		n.fault = func(l safefs.Label) error {
			if refusing && l == "apply.new" {
				return errors.New("it is stuck")
			}
			return nil
		}
	}
	return func() { refusing = false }
}

// await lets up to a minute pass until cond holds.
func (c *cluster) await(what string, cond func() bool) {
	for end := time.Now().Add(time.Minute); !cond() && len(c.Faults) == 0; time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			c.fail("late", "not within a minute: %s", what)
		}
	}
}

// awaitFile waits until nodes have a content at a path.
func (c *cluster) awaitFile(path, content string, nodes ...*node) {
	for _, n := range nodes {
		c.await(n.name+" has "+path, func() bool { return n.read(path) == content })
	}
}

func isChanged(err error, current string) bool {
	var changed *control.ChangedError
	return errors.As(err, &changed) && changed.Current.Size == int64(len(current))
}

// A script is notified that a file exists only when a majority has that file. Otherwise it could be lost with its node.
func TestUploadIsTooLateOnlyForWhatStays(t *testing.T) {
	level.E2E(t)
	scenario(t, threeVoters, func(c *cluster) {
		a, b, last := c.nodes[0], c.nodes[1], c.nodes[2]
		end := refuseNewFiles(a, b)
		for _, content := range []string{"first", "second"} {
			if err := last.upload("f", content, time.Second); !errors.Is(err, control.ErrTimeout) {
				t.Errorf("the %s upload, while no other node has the file: got %v, want a timeout", content, err)
			}
		}
		time.AfterFunc(200*time.Millisecond, end)
		if err := last.upload("f", "the third", time.Minute); !isChanged(err, "first") {
			t.Errorf("the third upload: got %v, want that the first is there", err)
		}
		c.play("C: kill 1h")
		if err := a.upload("f", "the fourth", time.Minute); !isChanged(err, "first") {
			t.Errorf("the fourth upload, without the node of the first: got %v, want that the first is there", err)
		}
		c.awaitFile("f", "first", a, b)
	})
}

func TestUploadWithoutConfirmationArrivesLater(t *testing.T) {
	scenario(t, threeVoters, func(c *cluster) {
		end := refuseNewFiles(c.nodes[:2]...)
		if err := c.nodes[2].upload("f", "C's", time.Second); !errors.Is(err, control.ErrTimeout) {
			t.Errorf("while no other node has the file: got %v, want a timeout", err)
		}
		end()
		c.awaitFile("f", "C's", c.nodes...)
	})
}

func TestUploadOnAPausedNode(t *testing.T) {
	level.E2E(t)
	scenario(t, threeVoters+"\nC: pause 1m", func(c *cluster) {
		b, paused := c.nodes[1], c.nodes[2]
		c.must(b.upload("f", "B's", 20*time.Second))
		if err := paused.upload("f", "too late", time.Second); err == nil || paused.read("f") != "" {
			t.Errorf("during the pause: got %v, and the file has %q; want an error, and no file", err, paused.read("f"))
		}
		c.play("sleep 1m")
		c.await("the upload is refused as too late", func() bool { return isChanged(paused.upload("f", "too late", time.Second), "B's") })
	})
}

// A node dies in the middle of an upload. Another one gets the path, and without a majority nobody gets any.
func TestUploadOfANodeThatDies(t *testing.T) {
	scenario(t, threeVoters+"\nC at apply.new: kill 1h", func(c *cluster) {
		a, b := c.nodes[0], c.nodes[1]
		if c.nodes[2].upload("f", "from C", time.Second) == nil {
			t.Error("the node has answered after its death")
		}
		if err := b.upload("f", "B's", time.Minute); err != nil {
			t.Errorf("the next upload: %v", err)
		}
		c.awaitFile("f", "B's", a)
		if err := a.upload("f", "from A", time.Minute); !isChanged(err, "B's") {
			t.Errorf("one more upload: got %v, want that B's is there", err)
		}
		c.play("B: kill 1h")
		if err := a.upload("g", "from A", 20*time.Second); !errors.Is(err, control.ErrNoMajority) {
			t.Errorf("without a majority: got %v, want %v", err, control.ErrNoMajority)
		}
		if got := list(a.dir); len(got) != 2 { // with the root
			t.Errorf("the folder has %v, want only f", summaries(got))
		}
	})
}
