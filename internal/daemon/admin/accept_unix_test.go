//go:build unix

package admin

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/folder"
)

func TestPeerCannotChooseThePlaceOfAFolder(t *testing.T) {
	parent := t.TempDir()
	marker := filepath.Join(parent, "Bank", folder.MarkerPath)
	err := errors.Join(os.MkdirAll(filepath.Dir(marker), 0o700), os.WriteFile(marker, nil, 0o600),
		os.Mkdir(filepath.Join(parent, "plain"), 0o700), os.Symlink("plain", filepath.Join(parent, "link")))
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{
		"Photos": true, "plain": true, "Bank": false, "link": false, ".ssh": false, ".": false, "..": false, "a/b": false, "": false,
	} {
		top, err := New(config.Homes{State: t.TempDir()}, nil).placeFor(parent, control.Offer{Folder: name})
		if got := err == nil && top == filepath.Join(parent, name); got != want {
			t.Errorf("%q: got %q, %v, want it accepted: %v", name, top, err, want)
		}
	}
}
