// Package layout has the tests of the repository as a whole: which package may import which, how packages are named
// and documented, the width of comments, and the links in the docs.
package layout

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// module is the name of this module; the packages in the tables below are named from its root.
const module = "resonate"

// root is the directory of the module. Each test changes to it with t.Chdir. After a change in TestMain, go test would
// not know which files the tests have read, and would report a cached result although those have changed.
const root = "../../.."

// simulator is the directory of the simulator, which may import any library.
const simulator = "internal/test/sim"

// libraries says which of our packages may import which library of somebody else, or what lies below it.
var libraries = map[string][]string{
	"filippo.io/age":                                {"internal/store/format"},
	"fyne.io/systray":                               {"cmd/resonate/internal/tray"},
	"github.com/VictoriaMetrics/metrics":            {"internal/control"},
	"github.com/aymanbagabas/go-udiff":              {"pkg/text/textmerge"},
	"github.com/coreos/go-systemd/v22/daemon":       {"internal/daemon/service"},
	"github.com/fsnotify/fsnotify":                  {"watcher", "watcher/internal/dirchanges", "watcher/internal/kqueue"},
	"github.com/godbus/dbus/v5":                     {"pkg/sys/logind", "pkg/sys/metered", "pkg/sys/sessionbus"},
	"github.com/hanwen/go-fuse/v2":                  {"fusefs", "internal/test/casefoldfs"},
	"github.com/hashicorp/go-hclog":                 {"locking/quorum"},
	"github.com/hashicorp/raft":                     {"locking/quorum"},
	"github.com/hashicorp/raft-wal":                 {"locking/quorum"},
	"github.com/huin/goupnp":                        {"internal/network/portmap"},
	"github.com/jackpal/gateway":                    {"internal/network/portmap"},
	"github.com/jackpal/go-nat-pmp":                 {"internal/network/portmap"},
	"github.com/minio/minlz":                        {"internal/engine/merge/basestore"},
	"github.com/klauspost/compress/zstd":            {"internal/engine/merge/basestore", "internal/store/format", "syncproto"},
	"github.com/mattn/go-shellwords":                {"cmd/resonate"},
	"github.com/minio/minio-go/v7":                  {"internal/store/s3"},
	"github.com/pelletier/go-toml/v2":               {"internal/daemon/config", "internal/network/machine", "pkg/text/structured"},
	"github.com/pkg/sftp":                           {"internal/engine/device", "internal/store/sftp"},
	"github.com/pion/logging":                       {"internal/network/discover"},
	"github.com/pion/mdns/v2":                       {"internal/network/discover"},
	"github.com/tidwall/pretty":                     {"pkg/text/structured"},
	"github.com/urfave/cli/v3":                      {"cmd/resonate"},
	"github.com/xrash/smetrics":                     {"cmd/resonate"}, // as cli needs it, for what was probably meant
	"github.com/xtaci/smux":                         {"internal/network/sshlogin"},
	"github.com/zeebo/blake3":                       {"merkle"},
	"go.etcd.io/bbolt":                              {"internal/folder/index"},
	"go.yaml.in/yaml/v4":                            {"pkg/text/structured"},
	"golang.org/x/crypto/ssh":                       {"internal/network/devices", "internal/network/relay", "internal/network/sshlogin", "syncproto/sshconn"},
	"golang.org/x/net":                              {"internal/network/discover"},
	"golang.org/x/sync/errgroup":                    {"cmd/resonate/internal/localnodes", "internal/daemon/runner", "internal/network/sshlogin", "internal/node", "internal/store/backend", "internal/store/storetest"},
	"golang.org/x/sys/unix":                         {"bench/compare", "bench/link", "bench/longlink", "bench/mount", "fusefs", "internal/control", "internal/folder", "internal/test/casefoldfs", "internal/test/oldkernel", "internal/ui/patterns/importer", "internal/ui/terminal", "locking/lockservice", "locking/quorum", "pkg/fs/atime", "pkg/fs/pathwatch", "pkg/fs/safefs", "pkg/sys/kernel", "pkg/sys/process", "pkg/sys/sockopt", "syncproto/sshconn", "watcher", "watcher/internal/kqueue", "watcher/internal/kqueue/fakekqueue"},
	"golang.org/x/term":                             {"internal/ui/terminal"},
	"golang.org/x/text":                             {"internal/daemon/service", "internal/folder/ignore", "internal/folder/ignore/worktree", "internal/test/casefoldfs", "pkg/appfiles", "pkg/text/namesearch", "pkg/text/textfile"},
	"golang.org/x/time/rate":                        {"bench/store", "internal/engine/device", "internal/engine/transfer", "internal/network/relay", "syncproto/sshconn"},
	"google.golang.org/protobuf/encoding/protowire": {"merkle", "pkg/encoding/wire"},
	"gopkg.in/ini.v1":                               {"pkg/text/structured"},
}

// pure are the packages that decide and do not act; impure is what they therefore cannot need.
var (
	pure   = []string{"internal/engine/disk/renames", "internal/folder/ignore", "internal/folder/samefile", "internal/reconcile", "internal/ui/health", "locking", "merkle", "pkg/appfiles", "pkg/appfiles/gitrepo", "pkg/encoding/wire", "pkg/text/textmerge"}
	impure = []string{"context", "io/fs", "log", "log/slog", "math/rand", "math/rand/v2", "net", "os", "path/filepath", "syscall"}
)

// nameless are names that say nothing of what is in a package.
var nameless = []string{"base", "common", "helper", "helpers", "lib", "misc", "shared", "types", "util", "utils"}

// A source is one Go file that is no test.
type source struct {
	pkg  string // its folder, from the root of the module
	path string
	file *ast.File
}

// sources parses all Go files of the module that are no tests, whatever system they are for.
func sources(t *testing.T) []source {
	t.Helper()
	t.Chdir(root)
	out, err := parseSources()
	if err != nil {
		t.Fatal(err)
	}
	if len(out) == 0 {
		t.Fatal("no Go files found")
	}
	return out
}

var parseSources = sync.OnceValues(func() (out []source, err error) {
	err = filepath.WalkDir(".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && name != "." && (d.Name() == "testdata" || name == "resonate-demo" || strings.HasPrefix(d.Name(), ".")):
			return filepath.SkipDir
		case d.IsDir() && name != "." && isModule(name): // of its own, with libraries of its own
			return filepath.SkipDir
		case d.IsDir() || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		name = filepath.ToSlash(name)
		out = append(out, source{pkg: path.Dir(name), path: name, file: file})
		return nil
	})
	return out, err
})

// isModule reports whether another module begins in a folder.
func isModule(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "go.mod"))
	return err == nil
}

// imported returns the paths that s imports.
func (s source) imported(t *testing.T) []string {
	t.Helper()
	var out []string
	for _, spec := range s.file.Imports {
		p, err := strconv.Unquote(spec.Path.Value)
		if err != nil {
			t.Fatalf("%s: %v", s.path, err)
		}
		out = append(out, p)
	}
	return out
}

// within reports whether the import path p is the package above, or lies below it.
func within(p, above string) bool { return p == above || strings.HasPrefix(p, above+"/") }

func TestLibrariesStayInTheirPackages(t *testing.T) {
	used := make(map[[2]string]bool)
	for _, s := range sources(t) {
		for _, p := range s.imported(t) {
			if first, _, _ := strings.Cut(p, "/"); !strings.Contains(first, ".") || within(s.pkg, simulator) {
				continue // ours, or the standard library's
			}
			if within(p, "golang.org/x/sys/windows") && strings.HasSuffix(s.path, "_windows.go") {
				continue // there it takes the place of syscall
			}
			library := ""
			for l := range maps.Keys(libraries) {
				if within(p, l) {
					library = l
				}
			}
			used[[2]string{library, s.pkg}] = true
			if !slices.Contains(libraries[library], s.pkg) {
				t.Errorf("%s: %s may not import %s", s.path, s.pkg, p)
			}
		}
	}
	for library, pkgs := range libraries {
		for _, pkg := range pkgs {
			if !used[[2]string{library, pkg}] {
				t.Errorf("the table lets %s import %s, which it does not: take that out", pkg, library)
			}
		}
	}
}

func TestWhatDecidesDoesNotAct(t *testing.T) {
	for _, s := range sources(t) {
		if !slices.Contains(pure, s.pkg) {
			continue
		}
		for _, p := range s.imported(t) {
			if slices.Contains(impure, p) {
				t.Errorf("%s: %s is pure, and may not import %s", s.path, s.pkg, p)
			}
		}
	}
}

// A package says what it is in one comment, which begins as godoc wants it: "Package x ..." or, for a command, "X ..."
// or "Command x ...".
func TestPackageComments(t *testing.T) {
	comments := make(map[string][]string) // package -> files with a comment
	for _, s := range sources(t) {
		found := comments[s.pkg]
		if s.file.Doc != nil {
			found = append(found, s.path)
		}
		comments[s.pkg] = found
		if s.file.Doc == nil {
			continue
		}
		name, text := s.file.Name.Name, s.file.Doc.Text()
		begins := []string{"Package " + name + " "}
		if name == "main" {
			command := path.Base(s.pkg)
			begins = []string{"Command " + command + " ", strings.ToUpper(command[:1]) + command[1:] + " "}
		}
		if !slices.ContainsFunc(begins, func(b string) bool { return strings.HasPrefix(text, b) }) {
			t.Errorf("%s: the package comment begins %.30q, want %q", s.path, text, begins)
		}
	}
	for pkg, files := range comments {
		if len(files) != 1 {
			t.Errorf("package %s has %d package comments, want 1: %q", pkg, len(files), files)
		}
	}
}

func TestPackageNamesSaySomething(t *testing.T) {
	for _, s := range sources(t) {
		for _, name := range append(strings.Split(s.pkg, "/"), s.file.Name.Name) {
			if slices.Contains(nameless, name) {
				t.Errorf("%s: %q does not say what is in it", s.path, name)
			}
		}
		if base := path.Base(s.pkg); s.file.Name.Name != "main" && s.file.Name.Name != base {
			t.Errorf("%s: package %s lies in the folder %s", s.path, s.file.Name.Name, base)
		}
	}
}

// The packages of the engine leave the catalog's fields to the catalog.
func TestOnlyTheCatalogWritesItsFields(t *testing.T) {
	for _, s := range sources(t) {
		for n := range ast.Preorder(s.file) {
			assignment, ok := n.(*ast.AssignStmt)
			if !ok {
				continue
			}
			for _, to := range assignment.Lhs {
				if name := types.ExprString(to); catalogField.MatchString(name) {
					t.Errorf("%s: writes %s: give the catalog a method", s.path, name)
				}
			}
		}
	}
}

var catalogField = regexp.MustCompile(`\.[cC]atalog\.[A-Z][\w.]*$`)
