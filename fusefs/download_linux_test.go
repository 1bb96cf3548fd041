//go:build !386 && !arm

package fusefs

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"resonate/internal/test/level"
)

// A landing has one file, f, which is downloaded just when the mount asks for the names that are not downloaded.
type downloadingFolder struct {
	fakeFolder
	store string
	done  atomic.Bool
}

func (l *downloadingFolder) RemoteAt(string) *RemoteFile { return nil }

func (l *downloadingFolder) RemoteIn(string) []string {
	if !l.done.Swap(true) {
		_ = os.WriteFile(filepath.Join(l.store, "f"), []byte("content"), 0o644) // else the test misses it
	}
	return nil
}

func TestListingHasAFileThatIsDownloadedMeanwhile(t *testing.T) {
	level.E2E(t)
	m, store, dir := mounted(t, fakeFolder{})
	must(t, m.Close())
	mountedWith(t, Options{Dir: dir, BackingDir: store, Folder: &downloadingFolder{store: store}, Lazy: true})
	if names, err := os.ReadDir(dir); err != nil || len(names) != 1 {
		t.Errorf("got %v, %v, want the file f", names, err)
	}
}

// The kernel may forget a node while its file is being downloaded.
func TestForgottenNodeIsNotFoundAgain(t *testing.T) {
	m := new(Mount)
	m.nodes.begin(m, identity{number: 1, kind: unix.S_IFDIR})
	remote, here := identity{number: remoteBit, kind: unix.S_IFREG}, identity{number: 2, kind: unix.S_IFREG}
	n := m.nodes.addRef(m, remote, 2, nil, "")
	n.forget(1)
	n.become(here)
	if found := m.nodes.addRef(m, here, 2, nil, ""); m.node(found.id) != found {
		t.Error("a lookup has found a node that requests cannot name")
	}
}
