package storeclient

import (
	"bytes"
	"crypto/ed25519"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"resonate/internal/folder/statefile"
	"resonate/internal/network/members"
	"resonate/internal/node/storesync"
	"resonate/internal/store/backend"
	"resonate/internal/store/format"
	"resonate/internal/store/memory"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// saved returns a directory with the file of an S3 store, and that file's text.
func saved(t testing.TB) (dir string, a *access, text []byte) {
	keys, err := format.Create(t.Context(), memory.New(), format.NewPhrase(), [16]byte{1})
	must(t, err)
	address, err := backend.ParseAddress("s3://s3.example.com/bucket/prefix")
	must(t, err)
	dir, a = t.TempDir(), &access{address, backend.Credentials{AccessKey: "access", SecretKey: "hidden-secret"}, keys}
	must(t, a.save(dir))
	text, err = os.ReadFile(statefile.StoreAccess.Path(dir))
	must(t, err)
	return dir, a, text
}

func TestAccessIsKept(t *testing.T) {
	dir, want, text := saved(t)
	got, err := loadAccess(dir)
	must(t, err)
	if got.address != want.address || got.credentials != want.credentials || !bytes.Equal(got.keys.Encode(), want.keys.Encode()) {
		t.Error("the file has other values than were saved")
	}
	must(t, os.WriteFile(statefile.StoreAccess.Path(dir), text[:len(text)-9], 0o600))
	if _, err := loadAccess(dir); err == nil || !strings.Contains(err.Error(), "store join") || strings.Contains(err.Error(), "hidden") {
		t.Errorf("a cut file: got %v, want an error with a remedy and no secret", err)
	}
}

func FuzzParseAccess(f *testing.F) {
	_, _, text := saved(f)
	f.Add(text)
	f.Fuzz(func(t *testing.T, text []byte) {
		if a, err := parseAccess(text); err != errDamaged && a.keys == nil {
			t.Errorf("got no keys, and the error %v", err)
		}
	})
}

func TestMachinesMeetThroughTheStoresAdmissions(t *testing.T) {
	phrase, now := format.NewPhrase(), time.Now()
	join := func(set *members.Set) *members.Set {
		now = now.Add(time.Second)
		must(t, admitBoth(set, members.New(phrase.MemberKey()), "name", now))
		return set
	}
	node := func(seed byte) *members.Set {
		return members.New(ed25519.NewKeyFromSeed(bytes.Repeat([]byte{seed}, ed25519.SeedSize)))
	}
	a, b := join(node(1)), join(node(2))
	must(t, merge(a, b))
	if m, _ := a.Member(members.New(phrase.MemberKey()).Key().ID()); !m.Store || !a.Is(b.Key()) {
		t.Errorf("got the members %+v, want the store and both nodes", a.List())
	}
	if before := a.Digest(); join(a).Digest() != before {
		t.Error("joining again has added a statement")
	}
}

func TestIsInside(t *testing.T) {
	root := t.TempDir()
	top := filepath.Join(root, "folder")
	must(t, os.MkdirAll(filepath.Join(top, "below"), 0o700))
	cases := map[string]bool{"folder": true, "folder/missing/store": true, "folder-2": false, ".": false}
	if os.Symlink(filepath.Join(top, "below"), filepath.Join(root, "link")) == nil {
		_, err := os.Stat(filepath.Join(root, "link"))
		cases["link/store"] = err == nil
	}
	for path, want := range cases {
		if got := isInside(filepath.Join(root, path), top); got != want {
			t.Errorf("%s: got %v, want %v", path, got, want)
		}
	}
}

func TestPace(t *testing.T) {
	var p pace
	now := time.Now()
	p.of(storesync.Status{Activity: "uploading", Done: 100, Total: 1100}, now)
	got := p.of(storesync.Status{Activity: "uploading", Done: 300, Total: 1100}, now.Add(2*time.Second))
	if got.What != "upload" || got.BytesPerSecond != 100 || got.SecondsLeft != 8 {
		t.Errorf("got %+v, want 100 bytes a second, and 8 seconds left", got)
	}
	if got := p.of(storesync.Status{}, now); got != nil {
		t.Errorf("at rest: got %+v", got)
	}
}
