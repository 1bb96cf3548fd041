//go:build unix

package web

import (
	"fmt"
	"html"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
)

// launch starts the browser. Other users can read command lines, so it gets the link in a private file, which remove
// deletes.
func launch(link string) (remove func(), err error) {
	dir, err := os.MkdirTemp(browserDir(), "resonate-web-")
	if err != nil {
		return nil, fmt.Errorf("open the browser: %w", err)
	}
	remove = func() { os.RemoveAll(dir) }
	file := filepath.Join(dir, "open.html")
	opener := exec.Command("xdg-open", file)
	if runtime.GOOS == "darwin" {
		opener = exec.Command("open", file)
	}
	page := `<!doctype html><meta http-equiv="refresh" content="0; url=` + html.EscapeString(link) + `">`
	if err = os.WriteFile(file, []byte(page), 0o600); err == nil {
		err = opener.Start()
	}
	if err != nil {
		remove()
		return nil, errNoBrowser(err)
	}
	_ = opener.Process.Release() // it may run as long as the browser does
	return remove, nil
}

// browserDir returns a directory in which the browser can read files. A browser that is installed as a snap has its
// own /tmp, and cannot read hidden directories.
func browserDir() string {
	if home, err := os.UserHomeDir(); err == nil {
		if _, err := os.Stat(filepath.Join(home, "snap")); err == nil {
			return home
		}
	}
	return os.TempDir()
}
