package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/encoding/protowire"

	"resonate/internal/folder"
)

// A storedHome is the unpacked home directory in which a release has run: see testdata/make-fixture.sh at the top of
// the repository.
type storedHome struct {
	*cluster
	docs, mirror, usb *daemon
}

// storedBoot is the boot in which the archives were made. So the kill of the mirror was no loss of power.
const storedBoot = envBoot + "=00000000-0000-4000-8000-000000000000"

// onLoopback keeps a folder off the network, although it has invited or joined.
var onLoopback = []string{"-listen", "127.0.0.1", "-discover=false"}

func unpackRelease(t *testing.T, release string) *storedHome {
	h := &storedHome{cluster: newCluster(t)}
	h.docs = h.add("docs")
	h.mirror = h.add("mirror", h.docs)
	h.usb = &daemon{c: h.cluster, name: "usb", dir: filepath.Join(h.root, "usb"), env: []string{"RESONATE_HISTORY_AGE=36500d"}}
	h.docs.bare, h.docs.args = true, append([]string{"-config", "docs", "-port", "0", "-log-level", "debug"}, onLoopback...)
	h.mirror.args = []string{"-mode", "receive", "-history-age", "36500d"}

	file, err := os.Open("testdata/releases/" + release + ".tar.gz")
	h.must(err)
	defer file.Close()
	unzipped, err := gzip.NewReader(file)
	h.must(err)
	h.must(h.unpack(tar.NewReader(unzipped)))
	return h
}

// unpack writes an archive to the cluster's directories, with its modes and mtimes.
func (h *storedHome) unpack(archive *tar.Reader) error {
	names := strings.NewReplacer("./.local/state", "state", "./.config", "config")
	paths := strings.NewReplacer("/home/user/.local/state", h.root+"/state", "/home/user", h.root)
	host, err := os.Hostname()
	if err != nil {
		return err
	}
	var headers []*tar.Header
	for {
		header, err := archive.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		header.Name = filepath.Join(h.root, names.Replace(header.Name))
		switch headers = append(headers, header); header.Typeflag {
		case tar.TypeDir:
			err = os.MkdirAll(header.Name, 0o700)
		case tar.TypeSymlink:
			err = os.Symlink(header.Linkname, header.Name)
		default:
			var text []byte
			text, err = io.ReadAll(archive)
			if slices.Contains([]string{"place", "control", "state", "reach", "loopback"}, filepath.Base(header.Name)) {
				text = []byte(paths.Replace(string(text)))
			}
			if filepath.Base(header.Name) == "systems" { // with another machine ID and host name, the node would be a clone
				text = bytes.ReplaceAll(text, []byte(`"laptop"`), []byte(strconv.Quote(host)))
			}
			if strings.HasSuffix(header.Name, "/locks/table") {
				text = withoutInodes(text)
			}
			err = errors.Join(err, os.WriteFile(header.Name, text, 0o600))
		}
		if err != nil {
			return err
		}
	}
	for _, header := range headers[1:] { // the first is the home directory
		var err error
		if header.Typeflag != tar.TypeSymlink {
			err = os.Chmod(header.Name, fs.FileMode(header.Mode).Perm())
		}
		mtime := unix.NsecToTimespec(header.ModTime.UnixNano())
		if err = errors.Join(err, unix.UtimesNanoAt(unix.AT_FDCWD, header.Name, []unix.Timespec{mtime, mtime}, unix.AT_SYMLINK_NOFOLLOW)); err != nil {
			return err
		}
	}
	return nil
}

// withoutInodes returns a file locks/table without the inodes that reveal a copy. A voter would else give up its log,
// as after the restore of a backup.
func withoutInodes(table []byte) []byte {
	const head = "resonate table 1\n"
	var kept []byte
	for rest := table[len(head)+sha256.Size:]; len(rest) > 0; {
		number, _, size := protowire.ConsumeField(rest)
		if number != 10 && number != 11 && number != 17 {
			kept = append(kept, rest[:size]...)
		}
		rest = rest[size:]
	}
	sum := sha256.Sum256(kept)
	return slices.Concat([]byte(head), sum[:], kept)
}

func (h *storedHome) must(err error) {
	if h.t.Helper(); err != nil {
		h.t.Fatal(err)
	}
}

// expected returns the file with what the release has printed, such as "docs.tree".
func (h *storedHome) expected(name string) string {
	return filepath.Join(h.root, "expected", name+".json")
}

// has reports whether there is such a file.
func (h *storedHome) has(name string) bool {
	_, err := os.Stat(h.expected(name))
	return err == nil
}

func (h *storedHome) stateOf(d *daemon) string {
	h.t.Helper()
	state, err := folder.StateOf(d.dir, h.root+"/state")
	h.must(err)
	return state
}

// run returns the output of a command that must succeed.
func (h *storedHome) run(args ...string) []byte {
	h.t.Helper()
	var complaints bytes.Buffer
	cmd := h.docs.command(args...)
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil {
		h.t.Fatalf("resonate %s: %v\n%s", strings.Join(args, " "), err, &complaints)
	}
	return out
}

// contents returns the content of each file, by its path.
func (h *storedHome) contents() map[string]string {
	h.t.Helper()
	all := make(map[string]string)
	h.must(filepath.WalkDir(h.root, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		text, err := os.ReadFile(path)
		all[path] = string(text)
		return err
	}))
	return all
}
