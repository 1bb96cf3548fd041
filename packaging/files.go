package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/goreleaser/nfpm/v2"
	_ "github.com/goreleaser/nfpm/v2/apk"
	_ "github.com/goreleaser/nfpm/v2/deb"
	"github.com/goreleaser/nfpm/v2/files"
	_ "github.com/goreleaser/nfpm/v2/rpm"
)

// A file is one file of a release.
type file struct {
	archive  string // its path in the archive, or ""
	pack     string // the path at which packages install it, or ""
	packager string // the only package format that has it there; "" for all
	data     []byte
	mode     os.FileMode
}

// gather collects the files of a release. host is the program for this machine, which prints completions.
func (r *release) gather(host string) error {
	program, err := os.ReadFile(r.binary)
	if err != nil {
		return err
	}
	licences := []byte(licenceTexts(r.modules))
	if r.os == "windows" {
		r.files = []file{{archive: "resonate.exe", data: program, mode: 0o755}, {archive: "LICENSES.txt", data: licences, mode: 0o644}}
		return r.copyDocs()
	}
	commands, err := os.ReadFile("docs/commands.md")
	if err != nil {
		return err
	}
	page := manual(string(commands), r.version)
	r.files = []file{
		{archive: "resonate", pack: "/usr/bin/resonate", data: program, mode: 0o755},
		{archive: "man/resonate.1", data: page, mode: 0o644},
		{pack: "/usr/share/man/man1/resonate.1.gz", data: zipped(page), mode: 0o644},
		{archive: "LICENSES", pack: "/usr/share/doc/resonate/copyright", data: licences, mode: 0o644},
		{pack: "/usr/share/doc/resonate/changelog.gz", packager: "deb", data: zipped(r.changelog()), mode: 0o644},
	}
	completions := []struct{ shell, pack, packager string }{
		{"bash", "/usr/share/bash-completion/completions/resonate", ""},
		{"zsh", "/usr/share/zsh/vendor-completions/_resonate", "deb"},
		{"zsh", "/usr/share/zsh/site-functions/_resonate", "rpm"},
		{"zsh", "/usr/share/zsh/site-functions/_resonate", "apk"},
		{"fish", "/usr/share/fish/vendor_completions.d/resonate.fish", ""},
	}
	for _, c := range completions {
		text, err := run(nil, host, "completion", c.shell)
		if err != nil {
			return err
		}
		f := file{pack: c.pack, packager: c.packager, data: []byte(text), mode: 0o644}
		if c.packager == "" || c.packager == "deb" {
			f.archive = "completions/resonate." + c.shell
		}
		r.files = append(r.files, f)
	}
	return errors.Join(r.copyDocs(), r.copyUnits(), r.copyDesktopEntry(), r.copyExtension(), r.copyRCScript())
}

// copyRCScript adds the start script of FreeBSD.
func (r *release) copyRCScript() error {
	if r.os != "freebsd" {
		return nil
	}
	script, err := os.ReadFile("internal/daemon/service/rc.d/resonate")
	r.files = append(r.files, file{archive: "rc.d/resonate", data: script, mode: 0o755})
	return err
}

// copyDesktopEntry adds the menu entry that opens the web page, the tray's start at login, and their icon.
func (r *release) copyDesktopEntry() error {
	entry, errEntry := os.ReadFile("internal/daemon/service/resonate.desktop")
	tray, errTray := os.ReadFile("internal/daemon/service/resonate-tray.desktop")
	icon, errIcon := os.ReadFile("internal/ui/web/static/icon.svg")
	r.files = append(r.files,
		file{pack: "/usr/share/applications/resonate.desktop", data: entry, mode: 0o644},
		file{pack: "/etc/xdg/autostart/resonate-tray.desktop", data: tray, mode: 0o644},
		file{pack: "/usr/share/icons/hicolor/scalable/apps/resonate.svg", data: icon, mode: 0o644})
	return errors.Join(errEntry, errTray, errIcon)
}

// copyExtension adds the file managers' extension and its emblems, at the places of package filemanager. Only a file
// manager loads them, so the package depends on nothing for them.
func (r *release) copyExtension() error {
	extension, err := os.ReadFile("cmd/resonate/internal/filemanager/resonate.py")
	if err != nil {
		return err
	}
	for _, manager := range []string{"nautilus", "nemo", "caja"} {
		r.files = append(r.files, file{pack: "/usr/share/" + manager + "-python/extensions/resonate.py", data: extension, mode: 0o644})
	}
	emblems, err := findFiles("cmd/resonate/internal/filemanager/emblems/*.svg")
	for _, path := range emblems {
		data, errRead := os.ReadFile(path)
		err = errors.Join(err, errRead)
		r.files = append(r.files, file{pack: "/usr/share/icons/hicolor/scalable/emblems/" + filepath.Base(path), data: data, mode: 0o644})
	}
	return err
}

// changelog returns the changelog that Debian requires, with one entry for this version.
func (r *release) changelog() []byte {
	return fmt.Appendf(nil, "resonate (%s) unstable; urgency=medium\n\n"+
		"  * Build of this version. CHANGELOG.md lists the changes, and\n    docs/upgrade.md describes how to upgrade.\n\n -- %s  %s\n",
		r.version, r.maintainer, r.time.Format(time.RFC1123Z))
}

// docs are the pages for users, and what they show and link to.
var docs = []string{
	"README.md", "CHANGELOG.md", "CONTRIBUTING.md", "docs/*.md", "docs/*/*.md", "docs/pictures/*.svg", "docs/pictures/*.png",
	"examples/*.md", "examples/payment/*", "testdata/rest.sh", "testdata/files.sh",
}

// copyDocs adds the docs to the release, with their paths in the repository, so that their links work.
func (r *release) copyDocs() error {
	var paths []string
	for _, pattern := range docs {
		found, err := findFiles(pattern)
		if err != nil {
			return err
		}
		paths = append(paths, found...)
	}
	for _, path := range paths {
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		name := filepath.ToSlash(path)
		r.files = append(r.files, file{archive: name, pack: "/usr/share/doc/resonate/" + name, data: data, mode: 0o644})
	}
	return nil
}

// copyUnits adds the systemd units, which expect the program in /usr/bin.
func (r *release) copyUnits() error {
	for _, units := range []struct{ pattern, dir string }{{"*.service", "user"}, {"system/*.service", "system"}} {
		paths, err := findFiles("internal/daemon/service/units/" + units.pattern)
		if err != nil {
			return err
		}
		for _, path := range paths {
			data, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			r.files = append(r.files, file{pack: "/usr/lib/systemd/" + units.dir + "/" + filepath.Base(path), data: data, mode: 0o644})
		}
	}
	return nil
}

// findFiles returns the files that match a pattern. It fails if there is none, because then the files have moved.
func findFiles(pattern string) ([]string, error) {
	found, err := filepath.Glob(pattern)
	if err == nil && len(found) == 0 {
		return nil, fmt.Errorf("no file matches %s", pattern)
	}
	return found, err
}

func zipped(data []byte) []byte {
	var b bytes.Buffer
	w, _ := gzip.NewWriterLevel(&b, gzip.BestCompression)
	_, _ = w.Write(data) // to memory
	_ = w.Close()
	return b.Bytes()
}

// writeArchive writes the release as a tar.gz that unpacks into a folder of its own.
func (r *release) writeArchive(out string) error {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, f := range r.files {
		if f.archive == "" {
			continue
		}
		header := &tar.Header{Name: r.name() + "/" + f.archive, Mode: int64(f.mode), Size: int64(len(f.data)), ModTime: r.time, Format: tar.FormatUSTAR}
		if err := w.WriteHeader(header); err != nil {
			return err
		}
		if _, err := w.Write(f.data); err != nil {
			return err
		}
	}
	if err := w.Close(); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(out, r.name()+".tar.gz"), zipped(b.Bytes()), 0o644)
}

// writeZip writes the release as a zip. It has no folder of its own, because Windows unpacks it into a new one.
func (r *release) writeZip(out string) error {
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for _, f := range r.files {
		header := &zip.FileHeader{Name: f.archive, Method: zip.Deflate, Modified: r.time.UTC()}
		header.SetMode(f.mode)
		entry, err := w.CreateHeader(header)
		if err == nil {
			_, err = entry.Write(f.data)
		}
		if err != nil {
			return err
		}
	}
	if err := w.Close(); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(out, r.name()+".zip"), b.Bytes(), 0o644)
}

// writePackages writes the release as packages of Linux distributions.
func (r *release) writePackages(out string) error {
	stage, err := os.MkdirTemp("", "resonate-stage-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(stage)
	var contents files.Contents
	for _, f := range r.files {
		if f.pack == "" {
			continue
		}
		source := filepath.Join(stage, f.packager, f.pack)
		if err := errors.Join(os.MkdirAll(filepath.Dir(source), 0o755), os.WriteFile(source, f.data, 0o644)); err != nil {
			return err
		}
		kind := files.TypeFile
		if strings.HasPrefix(f.pack, "/etc/") { // an upgrade keeps the administrator's changes
			kind = files.TypeConfigNoReplace
		}
		contents = append(contents, &files.Content{
			Type: kind, Source: source, Destination: f.pack, Packager: f.packager, FileInfo: &files.ContentFileInfo{Mode: f.mode, MTime: r.time, Owner: "root", Group: "root"},
		})
	}
	for _, kind := range []string{"deb", "rpm", "apk"} {
		if err := r.writePackage(out, kind, contents); err != nil {
			return err
		}
	}
	return nil
}

func (r *release) writePackage(out, kind string, contents files.Contents) error {
	packager, err := nfpm.Get(kind)
	if err != nil {
		return err
	}
	info := nfpm.WithDefaults(&nfpm.Info{
		Name: "resonate", Arch: cmp.Or(packageArch[r.arch], r.arch), Version: r.version, MTime: r.time, License: "MIT", Section: "net", Priority: "optional",
		Maintainer:      r.maintainer,
		Description:     "keeps a folder the same on several machines, live and in both directions\nOne process runs all of a user's folders. It needs no server.",
		DisableGlobbing: true,
		Overridables: nfpm.Overridables{
			Contents: contents, Suggests: []string{"fuse3", "openssh-client", "python3-nautilus"}, // for -mount, -peer ssh://, and the emblems
			RPM: nfpm.RPM{BuildHost: "localhost", Summary: "Keeps a folder the same on several machines"},
		},
	})
	if err := nfpm.PrepareForPackager(info, kind); err != nil {
		return err
	}
	var b bytes.Buffer
	if err := packager.Package(info, &b); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(out, packager.ConventionalFileName(info)), b.Bytes(), 0o644)
}
