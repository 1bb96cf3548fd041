package replica

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/folder"
	"resonate/internal/network/members"
	"resonate/internal/test/level"
)

// A node forgets the only other one and is killed. Afterwards nothing waits for that member.
func TestForgottenMemberStaysForgottenAfterAKill(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	a, b := startNode(t, "a", tree{"f": "f", "g": "g"}), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, a.tree(), a, b)
	w.cut()
	settled(t, a)
	err := a.replica().ChangeMembers(t.Context(), func(set *members.Set) error {
		_, err := set.Forget(members.ID(b.replica().Node()), time.Now())
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	a.kill()
	a.start()
	soon, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if err := a.replica().Wait(soon, ""); err != nil {
		t.Errorf("wait: %v", err)
	}
	a.remove("f")
	until(t, "f is known to have gone", func() bool { return !a.entry("f").Live() })
	forgotten(t, "f", a)
}

func TestForgettingAMemberOnAFullDiskIsReportedAndSavedLater(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	a, b := startNode(t, "a", tree{"f": "f"}), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, a.tree(), a, b)
	w.cut()
	var path string
	a.inLoop(func(r *Replica) {
		path, r.sessions.File.Path = r.sessions.File.Path, filepath.Join(t.TempDir(), "full", "members")
	})
	err := a.replica().ChangeMembers(t.Context(), func(set *members.Set) error {
		_, err := set.Forget(members.ID(b.replica().Node()), time.Now())
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if reported := a.problemAt(folder.StateDir); !strings.Contains(reported, "cannot save the member list") {
		t.Errorf("the user is informed %q", reported)
	}
	a.inLoop(func(r *Replica) { r.sessions.File.Path = path })
	until(t, "it is no problem any more", func() bool { return a.problemAt(folder.StateDir) == "" })
	a.kill()
	a.start()
	if err := a.replica().Refuses(members.ID(b.replica().Node())); !errors.As(err, new(*session.ForgottenError)) {
		t.Errorf("after a kill the other is refused for %v, want that it is forgotten", err)
	}
}
