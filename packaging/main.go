// Command packaging builds the archives and packages of resonate: packaging/build runs it. It is a module of its own,
// so that resonate does not get its dependencies.
package main

import (
	"cmp"
	"crypto/sha256"
	"debug/buildinfo"
	"errors"
	"flag"
	"fmt"
	"net/mail"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"
)

// targets are the systems that binaries are built for, and whether the tests run there.
var targets = []target{
	{"linux", "amd64", true},
	{"linux", "arm64", true},
	{"linux", "arm", true}, // ARMv7, under QEMU
	{"freebsd", "amd64", false},
	{"darwin", "arm64", false},
	{"windows", "amd64", true}, // under Wine
	{"windows", "arm64", false},
}

type target struct {
	os, arch string
	tested   bool
}

func (t target) String() string { return t.os + "/" + t.arch }

// noMaintainer is the default maintainer. Debian requires an address, and the project has none, so it uses a domain
// that is reserved as invalid (RFC 2606).
const noMaintainer = "The resonate authors <nobody@resonate.invalid>"

func main() {
	out := flag.String("out", "dist", "the output `folder`; existing files in it are kept")
	maintainer := flag.String("maintainer", noMaintainer, "the packages' maintainer, as `NAME <ADDRESS>`")
	flag.Parse()
	if err := build(*out, *maintainer, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "packaging:", err)
		os.Exit(1)
	}
}

// build builds everything for the targets that are named, or for all.
func build(out, maintainer string, names []string) error {
	if a, err := mail.ParseAddress(maintainer); err != nil || a.Name == "" {
		return fmt.Errorf("invalid -maintainer %q: want NAME <ADDRESS>", maintainer)
	}
	chosen := targets
	if len(names) > 0 {
		chosen = slices.DeleteFunc(slices.Clone(targets), func(t target) bool { return !slices.Contains(names, t.String()) })
		if len(chosen) != len(names) {
			return fmt.Errorf("want targets out of %v, not %q", targets, names)
		}
	}
	temp, err := os.MkdirTemp("", "resonate-packaging-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)
	if err := os.MkdirAll(out, 0o755); err != nil {
		return err
	}
	host := filepath.Join(temp, "host")
	if _, err := compile(target{os: runtime.GOOS, arch: runtime.GOARCH}, host); err != nil {
		return err
	}
	for _, t := range chosen {
		r, err := compile(t, filepath.Join(temp, t.os+"-"+t.arch))
		if err != nil {
			return err
		}
		r.maintainer = maintainer
		if err := r.gather(host); err != nil {
			return err
		}
		if err := r.write(out); err != nil {
			return fmt.Errorf("%s: %w", t, err)
		}
	}
	return writeChecksums(out)
}

// A release is what is built for one target.
type release struct {
	target
	version string    // the number of the release and the time of the commit, so that a later build is an upgrade
	time    time.Time // of the commit: all files have it
	binary  string
	modules []module
	files   []file

	maintainer string // NAME <ADDRESS>
}

// compile builds the program for a target as a file of the given path.
func compile(t target, path string) (*release, error) {
	_, err := run([]string{"GOOS=" + t.os, "GOARCH=" + t.arch}, "go", "build", "-trimpath", "-ldflags=-s -w", "-o", path, "./cmd/resonate")
	if err != nil {
		return nil, err
	}
	info, err := buildinfo.ReadFile(path)
	if err != nil {
		return nil, err
	}
	r := &release{target: t, binary: path}
	for _, s := range info.Settings {
		if s.Key == "vcs.time" {
			r.time, err = time.Parse(time.RFC3339, s.Value)
		}
	}
	if err != nil || r.time.IsZero() {
		return nil, errors.Join(errors.New("the program has no commit: build in a clone (not a linked worktree), with git in the PATH"), err)
	}
	number, err := releaseNumber()
	if err != nil {
		return nil, err
	}
	r.version = number + "." + r.time.UTC().Format("20060102150405")
	r.modules, err = modulesOf(t, info)
	return r, err
}

// releaseNumber returns the first heading of the changelog. A test keeps it equal to what "resonate version" prints.
func releaseNumber() (string, error) {
	text, err := os.ReadFile("CHANGELOG.md")
	_, sections, _ := strings.Cut(string(text), "\n## ")
	number, _, _ := strings.Cut(sections, "\n")
	return number, err
}

// run runs a command with the settings that all builds have, and returns what it prints.
func run(env []string, name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	cmd.Env = append(append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=-buildvcs=true", "GOAMD64=v1", "GOARM=7", "GOARM64=v8.0", "GOEXPERIMENT="), env...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %s: %w", name, strings.Join(args, " "), err)
	}
	return string(out), err
}

// write writes the archive of a release, its packages and its SBOM.
func (r *release) write(out string) error {
	writeArchive := r.writeArchive
	if r.os == "windows" {
		writeArchive = r.writeZip
	}
	err := errors.Join(writeArchive(out), r.writeParts(out))
	if r.os == "linux" {
		err = errors.Join(err, r.writePackages(out))
	}
	return err
}

// The names of an architecture in an archive's name and in nfpm, where they are not Go's.
var (
	archiveArch = map[string]string{"arm": "armv7"}
	packageArch = map[string]string{"arm": "arm7"}
)

// name returns the base name of the release's files, without an extension.
func (r *release) name() string {
	name := fmt.Sprintf("resonate-%s-%s-%s", r.version, r.os, cmp.Or(archiveArch[r.arch], r.arch))
	if !r.tested {
		name += "-untested"
	}
	return name
}

// writeChecksums writes SHA256SUMS, which sha256sum -c reads, for all files in a directory.
func writeChecksums(out string) error {
	const sums = "SHA256SUMS"
	entries, err := os.ReadDir(out)
	if err != nil {
		return err
	}
	var b strings.Builder
	for _, e := range entries {
		if e.Name() == sums || e.IsDir() {
			continue
		}
		data, err := os.ReadFile(filepath.Join(out, e.Name()))
		if err != nil {
			return err
		}
		fmt.Fprintf(&b, "%x  %s\n", sha256.Sum256(data), e.Name())
	}
	return os.WriteFile(filepath.Join(out, sums), []byte(b.String()), 0o644)
}
