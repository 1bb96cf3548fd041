package backend

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAddresses(t *testing.T) {
	dir, _ := filepath.Abs("disk")
	for text, want := range map[string]Address{
		"disk/":                 {Path: dir},
		"sftp://me@host/a b/":   {Kind: SFTP, User: "me", Host: "host", Path: "/a b"},
		"sftp://[::1]:2222/~/x": {Kind: SFTP, Host: "::1", Port: "2222", Path: "x"},
		"sftp://me@firm@host/~": {Kind: SFTP, User: "me@firm", Host: "host", Path: "."},
		"s3://bucket.host":      {Kind: S3, Host: "bucket.host"},
		"s3://host/a b/c?region=r&bucket-in-host": {Kind: S3, Host: "host", Path: "a b/c", Region: "r"},
		"s3://host/bucket":                        {Kind: S3, Host: "host", Bucket: "bucket"},
		"s3+http://host:9/bucket/a/b/?region=r":   {Kind: S3, Host: "host", Port: "9", Bucket: "bucket", Path: "a/b", Region: "r", PlainHTTP: true},
	} {
		if got, err := ParseAddress(text); got != want {
			t.Errorf("%s: got %#v and %v, want %#v", text, got, err, want)
		}
		if got, err := ParseAddress(want.String()); got != want {
			t.Errorf("%s: got %#v and %v, want %#v", want, got, err, want)
		}
	}
	for _, text := range []string{
		"", "a\nb", "host:dir", "s3:bucket", "ftp://host/x", "s3://bucket", "s3://host/bucket?secret=SECRET",
		"s3://key:SECRET@host/bucket", "s3://key:SECRET/x@host/bucket", "sftp://me:SECRET@host/x", "sftp://host",
		"sftp://-option/x", "sftp://-l@host/x", "sftp://a;b/x", "sftp://host:0/x", "sftp://host/a%00", "sftp://host/a#b",
		"sftp://host/~/../x",
	} {
		if _, err := ParseAddress(text); err == nil || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%q: got %v, want an error without the secret", text, err)
		}
	}
}

func FuzzAddress(f *testing.F) {
	f.Add("sftp://me@host:22/~/x")
	f.Add("s3+http://[::1]:9/bucket/a%20b?region=r")
	f.Fuzz(func(t *testing.T, text string) {
		a, err := ParseAddress(text)
		if err != nil {
			return
		}
		if again, err := ParseAddress(a.String()); again != a || strings.HasPrefix(a.Host, "-") {
			t.Fatalf("%q is %#v, and then %#v and %v", text, a, again, err)
		}
	})
}

func TestCredentialsAreNotPrinted(t *testing.T) {
	keys := Credentials{"SECRET", "SECRET"}
	var out bytes.Buffer
	fmt.Fprintf(&out, "%v %#v %+v", keys, &keys, struct{ Keys Credentials }{keys})
	slog.New(slog.NewJSONHandler(&out, nil)).Info("", "keys", keys)
	if strings.Contains(out.String(), "SECRET") {
		t.Errorf("printed %s", &out)
	}
}

func TestALinkDoesNotLeadOutOfTheDirectory(t *testing.T) {
	dir, outside := t.TempDir(), t.TempDir()
	b := NewDirectory(dir, Meter{})
	if err := errors.Join(b.Put(t.Context(), KeyName, nil), os.WriteFile(filepath.Join(outside, "a"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	os.Symlink(outside, filepath.Join(dir, "packs"))
	if _, err := os.Readlink(filepath.Join(dir, "packs")); err != nil {
		t.Skipf("this system makes no symbolic links: %v", err)
	}
	if b.Put(t.Context(), "packs/b", nil) == nil || b.Delete(t.Context(), "packs/a") == nil {
		t.Error("the backend has followed the link")
	}
}

func TestAProbeLeavesADiskAsItWas(t *testing.T) {
	top := t.TempDir()
	for dir, want := range map[string]error{".": nil, "new": nil, "missing/new": errNoParent} {
		if err := Probe(t.Context(), NewDirectory(filepath.Join(top, dir), Meter{})); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", dir, err, want)
		}
		if left, err := os.ReadDir(top); err != nil || len(left) > 0 {
			t.Fatalf("%s: got %v and %v, want an empty directory", dir, left, err)
		}
	}
}
