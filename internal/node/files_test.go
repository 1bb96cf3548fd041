package node

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
	"resonate/locking"
)

// put puts content at a path through m.
func (m *testNode) put(q control.FilePut, content string) (control.FileVersion, bool, error) {
	if q.Wait == 0 {
		q.Wait = 20 * time.Second
	}
	return m.Files().Put(m.t.Context(), q, strings.NewReader(content))
}

// get returns what m says is synced at a path.
func (m *testNode) get(path string) (content string, v control.FileVersion, err error) {
	f, err := m.Files().Open(m.t.Context(), path)
	if err != nil {
		return "", v, err
	}
	defer f.Content.Close()
	b, err := io.ReadAll(f.Content)
	return string(b), f.FileVersion, err
}

// trio starts three machines that all keep the locks.
func trio(t *testing.T, tune ...func(*testNode)) []*testNode {
	t.Helper()
	a := newMachine(t, "a", nil, tune...)
	dials := func(others ...*testNode) []func(*testNode) {
		return append(slices.Clone(tune), func(m *testNode) {
			for _, o := range others {
				m.peers = append(m.peers, o.address())
			}
		})
	}
	b := newMachine(t, "b", nil, dials(a)...)
	b.joins(a)
	c := newMachine(t, "c", nil, dials(a, b)...)
	c.joins(a)
	ms := []*testNode{a, b, c}
	allKnow(t, "a b c", ms...)
	settled(t, ms...)
	eventually(t, "all keep the locks", func() string {
		for _, m := range ms {
			if reached, all := m.lockService.Voters(); len(reached) != 3 || all != 3 || !m.lockService.Guaranteed() {
				return fmt.Sprintf("%s knows %d of %d", m.name, len(reached), all)
			}
		}
		return ""
	})
	return ms
}

// TestCountingByCompareAndSwap has six count in one file, through three machines: no count is lost.
func TestCountingByCompareAndSwap(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	ms := trio(t)
	if _, created, err := ms[0].put(control.FilePut{Path: "n", Absent: true}, "0"); err != nil || !created {
		t.Fatalf("create: %v, %v", created, err)
	}
	const each = 5
	var lost atomic.Int32
	var wg sync.WaitGroup
	for i := range 6 {
		m := ms[i%3]
		wg.Go(func() {
			for done := 0; done < each && !t.Failed(); {
				text, v, err := m.get("n")
				n, bad := strconv.Atoi(text)
				if err != nil || bad != nil {
					t.Errorf("get through %s: %q, %v", m.name, text, err)
					return
				}
				_, _, err = m.put(control.FilePut{Path: "n", Match: []string{v.Hash}}, strconv.Itoa(n+1))
				var changed *control.ChangedError
				switch {
				case err == nil:
					done++
				case errors.As(err, &changed):
					lost.Add(1)
				default:
					t.Errorf("put through %s: %v", m.name, err)
					return
				}
			}
		})
	}
	wg.Wait()
	settled(t, ms...)
	for _, m := range ms {
		if got := m.read("n"); got != strconv.Itoa(6*each) {
			safety.Errorf(t, "the counter of %s is at %s, want %d", m.name, got, 6*each)
		}
	}
	t.Logf("%d were too late, and tried again", lost.Load())
}

// TestPutAsksAgain has a put's lock request end early, as when its turn comes while its machine is silent.
func TestPutAsksAgain(t *testing.T) {
	t.Parallel()
	a, b := pairOf(t, nil)
	held, err := a.Locks().Lock(t.Context(), control.LockRequest{Resource: control.Resource{Path: "f"}, TTL: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() {
		_, _, err := b.put(control.FilePut{Path: "f", Absent: true}, "b's")
		done <- err
	}()
	ended := locking.RequestID{}
	eventually(t, "it waits, again", func() string {
		claims, err := a.lockService.Claims(t.Context(), locking.Scope{Kind: locking.OnePath, Path: "f"})
		for _, c := range claims {
			switch {
			case c.Held || c.Request == ended:
			case ended != locking.RequestID{}:
				return ""
			default:
				ended, err = c.Request, a.lockService.Force(c, "a test")
			}
		}
		select {
		case err = <-done:
			t.Fatalf("it was not asked for again: %v", err)
		default:
		}
		return fmt.Sprintf("got %+v, %v", claims, err)
	})
	if err := a.Locks().Unlock(t.Context(), held.ID); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Errorf("put: %v", err)
	}
}

// TestPutMeetsTheUser has scripts overwrite a file that a user has just written. Only a put whose condition allows that
// succeeds, and the user's version is in the history.
func TestPutMeetsTheUser(t *testing.T) {
	t.Parallel()
	a := newMachine(t, "a", map[string]string{"f": "old", "mode": "old"})
	if err := os.Chmod(filepath.Join(a.dir, "mode"), 0o640); err != nil {
		t.Fatal(err)
	}
	a.comesToBe("f", "old")
	_, old, err := a.get("f")
	if err != nil {
		t.Fatal(err)
	}
	a.write("f", "the user's")
	var changed *control.ChangedError
	if _, _, err := a.put(control.FilePut{Path: "f", Match: []string{old.Hash}}, "a script's"); !errors.As(err, &changed) || changed.Current.Hash == old.Hash {
		t.Errorf("over what the user has written: got %v, %+v", err, changed)
	}
	if got := a.read("f"); got != "the user's" {
		safety.Errorf(t, "f has %q", got)
	}
	v, created, err := a.put(control.FilePut{Path: "f", Match: []string{"other", changed.Current.Hash}}, "a script's")
	if err != nil || created || a.read("f") != "a script's" || v.Node != a.Replica().Node().String() || v.Token == nil {
		t.Errorf("over just that: got %+v, %v, %v, and %q", v, created, err, a.read("f"))
	}
	kept, err := a.Replica().History(t.Context(), "f")
	if err != nil || len(kept) != 1 {
		safety.Fatalf(t, "the history has %+v, %v", kept, err)
	}
	if b, err := os.ReadFile(filepath.Join(a.dir, kept[0].File)); err != nil || string(b) != "the user's" {
		safety.Errorf(t, "the history has %q, %v", b, err)
	}
	if _, created, err := a.put(control.FilePut{Path: "mode"}, "new"); err != nil || created {
		t.Errorf("whatever is there: %v, %v", created, err)
	}
	if info, err := os.Stat(filepath.Join(a.dir, "mode")); err != nil || runtime.GOOS != "windows" && info.Mode().Perm() != 0o640 {
		t.Errorf("the mode is %v, %v", info.Mode(), err)
	}
	if err := os.Remove(filepath.Join(a.dir, "f")); err != nil {
		t.Fatal(err)
	}
	if _, _, err := a.put(control.FilePut{Path: "f", Match: []string{"*"}}, "too late"); !errors.As(err, &changed) || changed.Current.Kind != "deleted" {
		t.Errorf("over what was deleted: got %v", err)
	}
	if _, created, err := a.put(control.FilePut{Path: "f", Absent: true}, ""); err != nil || !created {
		t.Errorf("where something was deleted: %v, %v", created, err)
	}
}

// comesToBe waits until a content is what m has synced at a path.
func (m *testNode) comesToBe(path, want string) {
	m.t.Helper()
	eventually(m.t, path+" is agreed", func() string {
		if got, _, err := m.get(path); got != want || err != nil {
			return fmt.Sprintf("got %q, %v", got, err)
		}
		return ""
	})
}
