// Package resonate_test holds the code to the layout that the design gives it: who may import whom, and the plain rules
// that keep a folder findable.
package resonate_test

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

// simulator is the folder of packages that are no part of the product. They may import anything, and the product
// none of them.
const simulator = "sim"

// cli is the prefix of the packages behind the command line.
const cli = "cmd/resonate/internal/"

// imports says which of our packages may import which. Arrows point down: a package stands below all that import it.
var imports = map[string][]string{
	// The command line.
	"cmd/resonate": {
		cli + "buildinfo", cli + "child", cli + "config", cli + "conflicts", cli + "display", cli + "failure",
		cli + "host", cli + "localnodes", cli + "locate", cli + "lockrun", cli + "manage", cli + "onepass", cli + "patterns",
		cli + "preview", cli + "server", cli + "terminal", "control", "folder", "internal/relay", "internal/survey",
		"internal/health", "internal/rules", "members", "node", "replica", "selftest", "service", "web",
		"internal/machine", "internal/process", "internal/store/backend", "internal/store/format",
	},
	cli + "buildinfo": nil,
	cli + "mounts":    {cli + "locate"},
	cli + "farside":   {"folder", "node"},
	cli + "onepass": {
		cli + "display", cli + "failure", cli + "locate", cli + "server", cli + "terminal", "control",
		"internal/sleep", "node",
	},
	cli + "preview": {
		cli + "config", cli + "display", cli + "failure", cli + "farside", cli + "locate", cli + "mounts",
		cli + "server", cli + "terminal", "control", "folder", "internal/survey", "node", "replica",
	},
	cli + "child": {cli + "display", cli + "failure", cli + "terminal", "internal/process"},
	cli + "config": {
		cli + "display", cli + "failure", cli + "locate", cli + "patterns", "control", "folder", "fusefs", "node",
		"discover", "durable", "internal/machine", "internal/relay", "members", "reconcile", "replica", "service",
	},
	cli + "conflicts":  {cli + "display", cli + "failure", "control", "reconcile"},
	cli + "display":    {"control", "internal/health"},
	cli + "failure":    nil,
	cli + "localnodes": {cli + "config", cli + "display", cli + "failure", cli + "locate", "control", "durable", "internal/process", "internal/sleep"},
	cli + "locate":     {cli + "display", cli + "failure", "control", "folder"},
	cli + "lockrun":    {cli + "child", cli + "display", cli + "failure", cli + "terminal", "control", "internal/process", "internal/sleep"},
	cli + "patterns":   {cli + "display", cli + "failure", cli + "locate", "control", "folder", "ignore", "beneath", "internal/rules", "internal/sleep"},
	cli + "server": {
		cli + "buildinfo", cli + "config", cli + "display", cli + "failure", cli + "locate", cli + "patterns",
		cli + "terminal", "chores", "control", "desktop", "durable", "folder", "fusefs", "internal/relay",
		"internal/sleep", "locking", "node", "reconcile", "replica", "service", "syncproto/sshconn",
	},
	cli + "host": {
		cli + "buildinfo", cli + "config", cli + "display", cli + "failure", cli + "locate", cli + "server",
		cli + "terminal", "chores", "control", "internal/sleep", "node", "service", "syncproto/sshconn", "web",
	},
	cli + "manage": {
		cli + "buildinfo", cli + "host", cli + "mounts", "internal/process", "durable",
		cli + "config", cli + "display", cli + "failure", cli + "locate", cli + "patterns", cli + "server",
		cli + "terminal", "control", "folder", "internal/offers", "internal/sleep", "members", "node", "service", "web",
		"internal/machine",
	},
	cli + "terminal": {cli + "display", "control", "internal/sleep"},

	"audit":              {"durable", "merkle"},
	"bases":              {"durable", "merkle"},
	"bench/compare":      nil,
	"bench/far":          nil,
	"bench/host":         nil,
	"bench/mount":        nil,
	"bench/relay":        {"internal/relay", "syncproto/sshconn"},
	"bench/store":        {"internal/sleep"},
	"node/internal/pass": {"control", "internal/sleep"},
	"internal/gitrepo":   nil,
	"internal/idle":      nil,
	"internal/listorder": nil,
	"internal/survey":    {"folder", "ignore", "internal/gitrepo", "index", "merkle", "reconcile", "textmerge"},
	"node": {
		"folder", "internal/sshlogin", "internal/survey", "node/internal/pass", "node/internal/storeclient", "internal/sleep",
		"chores", "control", "discover", "durable", "fusefs", "locker", "locking", "locking/desk", "members", "merkle",
		"internal/machine", "internal/offers", "internal/relay", "replica", "syncproto/sshconn",
	},
	"node/internal/storeclient": {
		"control", "durable", "internal/store", "internal/store/backend", "internal/store/connect", "internal/store/format",
		"members", "merkle", "replica",
	},
	"internal/machine": {"control", "durable", "folder", "members", "merkle", "syncproto/sshconn"},
	"internal/offers":  {"control", "durable", "members", "merkle", "syncproto/sshconn"},
	"internal/relay":   {"chores", "durable", "syncproto/sshconn", "internal/sleep"},
	"locker":           {"audit", "control", "folder", "fusefs", "locking", "locking/desk", "members", "merkle", "replica", "internal/sleep"},
	"replica": {
		"audit", "bases", "beneath", "chores", "control", "folder", "ignore", "index", "internal/survey", "locking",
		"locking/desk", "members", "merkle", "reconcile", "replica/internal/barriers", "replica/internal/batches",
		"replica/internal/blockserver", "replica/internal/boot", "replica/internal/cache",
		"replica/internal/catalog", "replica/internal/check", "replica/internal/conflicts",
		"replica/internal/contents", "replica/internal/copies", "replica/internal/delivery",
		"replica/internal/documents",
		"replica/internal/dryscan", "replica/internal/evidence", "replica/internal/fileapi",
		"replica/internal/flush", "replica/internal/fresh", "replica/internal/fsclock", "replica/internal/hardlinks",
		"replica/internal/history", "replica/internal/inquiry", "replica/internal/intent",
		"replica/internal/journal", "replica/internal/lineage", "replica/internal/loop", "replica/internal/marks",
		"replica/internal/mergebase", "replica/internal/metadata", "replica/internal/mountlock",
		"replica/internal/oldfolder", "replica/internal/partial", "replica/internal/pause",
		"replica/internal/permits", "replica/internal/pins", "replica/internal/placer", "replica/internal/progress",
		"replica/internal/recovery", "replica/internal/renamelog", "replica/internal/renames",
		"replica/internal/recent",
		"replica/internal/report", "replica/internal/readahead",
		"replica/internal/reread", "replica/internal/rollback", "replica/internal/session", "replica/internal/shelf",
		"replica/internal/spans", "replica/internal/temps", "replica/internal/triage", "syncproto",
		"syncproto/sshconn", "textmerge", "transfer", "watcher",
		"replica/internal/events", "replica/internal/problems",
		"internal/gitrepo", "replica/internal/gitsync", "internal/idle", "replica/internal/expected",
		"replica/internal/selection", "internal/sqlitefile",
	},
	"replica/internal/selection": {
		"beneath", "control", "durable", "folder", "ignore", "merkle", "replica/internal/catalog",
		"replica/internal/copies", "replica/internal/loop", "replica/internal/pathlist", "replica/internal/placer",
		"replica/internal/problems", "replica/internal/session", "replica/internal/temps", "syncproto",
	},
	"replica/internal/barriers": {
		"locking", "merkle", "replica/internal/catalog", "replica/internal/loop", "replica/internal/session",
		"syncproto",
	},
	"replica/internal/boot":      nil,
	"replica/internal/readahead": {"internal/listorder", "merkle"},
	"replica/internal/expected": {
		"folder", "merkle", "replica/internal/barriers", "replica/internal/loop", "replica/internal/session",
		"syncproto",
	},
	"replica/internal/cache": {
		"beneath", "control", "index", "merkle", "replica/internal/catalog", "replica/internal/history",
		"replica/internal/intent", "replica/internal/loop", "replica/internal/pins", "replica/internal/session",
		"syncproto", "transfer",
	},
	"replica/internal/catalog": {
		"beneath", "control", "durable", "folder", "ignore", "index", "merkle", "reconcile", "replica/internal/intent",
		"replica/internal/loop", "replica/internal/pathset",
	},
	"replica/internal/check": {
		"beneath", "control", "folder", "index", "internal/sleep", "merkle", "replica/internal/catalog",
		"replica/internal/events", "replica/internal/evidence", "replica/internal/intent", "replica/internal/loop",
		"replica/internal/marks", "replica/internal/metadata", "transfer",
	},
	"replica/internal/conflicts": {
		"bases", "beneath", "control", "folder", "merkle", "reconcile", "replica/internal/catalog",
		"replica/internal/loop", "replica/internal/mergebase", "replica/internal/temps", "textmerge",
		"internal/gitrepo", "replica/internal/gitsync",
	},
	"replica/internal/gitsync": {
		"folder", "internal/gitrepo", "merkle", "reconcile", "replica/internal/catalog", "replica/internal/mergebase",
		"replica/internal/temps", "transfer",
	},
	"replica/internal/contents": {"merkle", "replica/internal/catalog"},
	"replica/internal/copies": {
		"control", "folder", "merkle", "replica/internal/catalog", "replica/internal/loop",
		"replica/internal/session", "syncproto",
	},
	"replica/internal/lineage": {"beneath", "control", "folder", "index", "merkle", "reconcile"},
	"replica/internal/delivery": {
		"control", "folder", "locking/desk", "merkle", "replica/internal/catalog", "replica/internal/session",
	},
	"replica/internal/evidence": {"beneath", "folder", "index", "merkle", "watcher"},
	"replica/internal/fence":    {"durable", "merkle"},
	"replica/internal/fileapi": {
		"beneath", "control", "folder", "index", "locking", "locking/desk", "merkle", "reconcile",
		"replica/internal/barriers", "replica/internal/catalog", "replica/internal/delivery", "replica/internal/loop",
		"replica/internal/session", "replica/internal/temps", "syncproto", "transfer", "internal/sleep",
		"replica/internal/pathlist",
	},
	"replica/internal/fixture/fakepeer": {
		"merkle", "replica/internal/barriers", "replica/internal/fixture", "replica/internal/loop",
		"replica/internal/session", "syncproto", "transfer",
	},
	"replica/internal/fixture": {
		"beneath", "folder", "merkle", "replica/internal/catalog", "replica/internal/loop",
		"replica/internal/problems",
	},
	"replica/internal/flush":     {"beneath"},
	"replica/internal/fresh":     {"bases", "merkle"},
	"replica/internal/fsclock":   {"beneath", "folder", "index", "merkle", "replica/internal/temps"},
	"replica/internal/hardlinks": {"merkle", "replica/internal/catalog"},
	"replica/internal/history": {
		"audit", "beneath", "chores", "control", "durable", "folder", "index", "merkle", "replica/internal/catalog",
		"internal/sqlitefile", "replica/internal/pathlist", "replica/internal/temps", "wire",
	},
	"replica/internal/inquiry": {"merkle", "reconcile", "syncproto"},
	"replica/internal/journal": {
		"audit", "control", "folder", "members", "merkle", "reconcile", "replica/internal/catalog",
		"replica/internal/loop", "syncproto/sshconn",
		"replica/internal/problems",
	},
	"replica/internal/loop":     nil,
	"replica/internal/events":   {"replica/internal/loop", "watcher"},
	"replica/internal/problems": {"control"},
	"replica/internal/marks": {
		"beneath", "folder", "locking", "merkle", "replica/internal/catalog", "replica/internal/loop",
		"replica/internal/pathset",
	},
	"replica/internal/mergebase": {
		"bases", "folder", "index", "merkle", "reconcile", "replica/internal/catalog", "replica/internal/fresh",
		"replica/internal/loop", "replica/internal/pathset", "textmerge", "transfer",
	},
	"replica/internal/metadata": {
		"beneath", "folder", "index", "internal/macattr", "merkle", "replica/internal/catalog", "replica/internal/fsclock",
	},
	"replica/internal/mountlock": {
		"folder", "index", "locking", "locking/desk", "merkle", "reconcile", "replica/internal/barriers",
		"replica/internal/catalog", "replica/internal/delivery", "replica/internal/fence", "replica/internal/loop",
		"replica/internal/permits", "replica/internal/session", "syncproto", "internal/sleep", "internal/idle",
		"replica/internal/events", "replica/internal/problems",
	},
	"replica/internal/oldfolder": {
		"audit", "beneath", "folder", "index", "internal/gitrepo", "merkle", "reconcile", "replica/internal/catalog",
		"replica/internal/journal", "replica/internal/lineage", "replica/internal/session", "internal/sqlitefile",
	},
	"replica/internal/partial": {
		"folder", "merkle", "replica/internal/loop", "replica/internal/session", "transfer",
	},
	"replica/internal/pathlist": {"folder"},
	"replica/internal/pathset":  nil,
	"replica/internal/pause": {
		"control", "durable", "replica/internal/journal", "replica/internal/loop", "replica/internal/session",
	},
	"replica/internal/permits": {
		"folder", "locking", "locking/desk", "merkle", "reconcile", "replica/internal/barriers",
		"replica/internal/catalog", "replica/internal/loop", "replica/internal/session", "syncproto",
		"replica/internal/problems",
	},
	"replica/internal/pins": {"durable", "merkle", "replica/internal/pathlist"},
	"replica/internal/recovery": {
		"beneath", "control", "folder", "index", "members", "merkle", "reconcile", "replica/internal/catalog",
		"replica/internal/fileapi", "replica/internal/intent", "replica/internal/journal",
		"replica/internal/lineage", "replica/internal/metadata", "replica/internal/session",
		"replica/internal/temps", "transfer",
	},
	"replica/internal/renames":   nil,
	"replica/internal/renamelog": {"folder", "replica/internal/pathlist"},
	"replica/internal/report": {
		"beneath", "control", "folder", "index", "members", "merkle", "replica/internal/catalog",
		"replica/internal/check", "replica/internal/session", "replica/internal/shelf", "watcher",
	},
	"replica/internal/reread": {
		"control", "folder", "index", "merkle", "replica/internal/catalog", "replica/internal/loop",
	},
	"replica/internal/progress": {"beneath", "control", "merkle", "syncproto", "transfer"},
	"replica/internal/rollback": {
		"beneath", "folder", "internal/sleep", "locking", "merkle", "replica/internal/loop", "replica/internal/temps",
		"replica/internal/catalog", "internal/sqlitefile",
	},
	"internal/sqlitefile": nil,
	"replica/internal/shelf": {
		"beneath", "folder", "merkle", "replica/internal/catalog", "replica/internal/temps",
	},
	"replica/internal/recent": {"merkle"},
	"replica/internal/spans":  {"beneath", "merkle"},
	"replica/internal/session": {
		"control", "folder", "members", "merkle", "reconcile", "replica/internal/catalog", "replica/internal/history",
		"replica/internal/journal", "replica/internal/loop", "replica/internal/progress", "syncproto",
		"syncproto/sshconn", "transfer",
		"replica/internal/problems", "replica/internal/recent",
	},
	"replica/internal/documents": {"folder", "index", "locking", "merkle", "replica/internal/pathlist"},
	"replica/internal/batches":   {"locking", "replica/internal/pathlist"},
	"replica/internal/blockserver": {
		"beneath", "folder", "merkle", "replica/internal/catalog", "replica/internal/loop",
		"replica/internal/session", "syncproto", "transfer",
	},
	"replica/internal/triage": {
		"ignore", "index", "merkle", "reconcile", "replica/internal/catalog",
		"replica/internal/metadata", "replica/internal/oldfolder",
	},
	"replica/internal/dryscan": {
		"replica/internal/gitsync",
		"beneath", "control", "folder", "ignore", "index", "internal/survey", "merkle", "reconcile",
		"replica/internal/catalog", "replica/internal/lineage",
		"replica/internal/evidence", "replica/internal/fsclock", "replica/internal/mergebase",
		"replica/internal/metadata", "replica/internal/oldfolder", "replica/internal/triage",
	},
	"replica/internal/intent": {"index", "merkle"},
	"replica/internal/placer": {
		"beneath", "folder", "index", "merkle", "reconcile", "replica/internal/catalog", "replica/internal/fsclock",
		"replica/internal/intent", "replica/internal/metadata", "replica/internal/temps",
	},
	"replica/internal/temps": {
		"beneath", "folder", "merkle", "replica/internal/catalog", "replica/internal/loop",
	},

	"internal/crockford":       nil,
	"internal/store/backend":   {"durable"},
	"internal/store/connect":   {"internal/store/backend", "internal/store/s3", "internal/store/sftp"},
	"internal/store/s3":        {"internal/sleep", "internal/store/backend"},
	"internal/store/sftp":      {"internal/sshlogin", "internal/store/backend", "syncproto/sshconn"},
	"internal/store/storetest": {"internal/store/backend"}, // for tests alone
	"internal/sshlogin":        nil,
	"internal/store": {
		"chores", "control", "durable", "internal/idle", "internal/sleep", "internal/store/backend", "internal/store/format",
		"internal/sqlitefile", "members", "merkle", "reconcile", "replica", "syncproto",
	},
	"internal/store/format": {
		"beneath", "internal/crockford", "internal/store/backend", "members", "merkle", "syncproto", "wire",
	},
	"internal/store/memory": {"internal/store/backend"}, // for tests and the simulator

	"web":             {"beneath", "control", "textmerge", "internal/health", "internal/rules", "internal/sleep"},
	"internal/health": {"control"},
	"internal/rules":  {"beneath", "folder", "ignore"},

	"folder":            {"beneath", "control", "durable", "ignore", "index", "merkle", "reconcile", "syncproto/sshconn"},
	"transfer":          {"beneath", "folder", "index", "merkle", "syncproto", "internal/sleep"},
	"reconcile":         {"internal/gitrepo", "merkle", "textmerge"},
	"index":             {"durable", "merkle", "wire"},
	"syncproto":         {"merkle", "wire"},
	"syncproto/sshconn": {"chores", "durable", "internal/process", "internal/sleep"},
	"beneath":           {"internal/macattr", "internal/winfs"},
	"fusefs":            {"beneath", "fusefs/internal/shown", "internal/idle", "internal/sleep", "internal/listorder"},
	"fusefs/foldtest":   nil, // for tests alone: no other package may import it
	"ignore":            nil,
	"chores":            nil,
	"control":           {"chores", "control/internal/portfile", "durable"},
	"desktop":           {"chores", "control", "internal/sleep"},
	"discover":          nil,
	"durable":           {"internal/winfs"},
	"internal/winfs":    nil,
	"control/locktest":  {"control"}, // for tests alone, as foldtest
	"examples/payment":  nil,
	"internal/level":    nil, // for tests alone
	"internal/sleep":    nil,
	"internal/macattr":  nil,
	"internal/errkind":  nil,
	"internal/flock":    nil,
	"internal/private":  {"durable"},
	"internal/userdirs": nil,
	"internal/sockopt":  nil,
	"internal/process":  nil,
	"internal/settle":   {"control"}, // for tests alone
	"locking":           {"wire"},
	"locking/desk":      {"chores", "locking", "locking/quorum", "internal/sleep"},
	"locking/quorum":    {"beneath", "chores", "durable", "wire", "internal/sleep"},
	"members":           {"durable", "internal/crockford", "wire"},
	"merkle":            {"wire"},
	"selftest":          {"control", "durable", "internal/sleep"},
	"service":           {"durable", "internal/process", "internal/sleep"},
	"textmerge":         nil,
	"watcher":           {"watcher/internal/dirchanges", "watcher/internal/kqueue"},
	"wire":              nil,

	"control/internal/portfile":       {"durable"},
	"fusefs/internal/shown":           {"durable"},
	"watcher/internal/dirchanges":     nil,
	"watcher/internal/kqueue":         {"watcher/internal/kqueue/standin"},
	"watcher/internal/kqueue/standin": nil, // for tests alone
}

// systemSeams hide a difference between operating systems. Every package may import them without an entry above.
var systemSeams = []string{"internal/errkind", "internal/flock", "internal/private", "internal/sockopt", "internal/userdirs"}

// libraries says which of our packages may import which library of somebody else, or what lies below it.
var libraries = map[string][]string{
	"filippo.io/age":                                {"internal/store/format"},
	"github.com/BurntSushi/toml":                    {cli + "config", "internal/machine"},
	"github.com/VictoriaMetrics/metrics":            {"control"},
	"github.com/fsnotify/fsnotify":                  {"watcher", "watcher/internal/dirchanges", "watcher/internal/kqueue"},
	"github.com/godbus/dbus/v5":                     {"desktop"},
	"github.com/hanwen/go-fuse/v2":                  {"fusefs", "fusefs/foldtest"},
	"github.com/hashicorp/go-hclog":                 {"locking/quorum"},
	"github.com/hashicorp/raft":                     {"locking/quorum"},
	"github.com/hashicorp/raft-wal":                 {"locking/quorum"},
	"github.com/klauspost/compress/zstd":            {"bases", "internal/store/format", "syncproto"},
	"github.com/minio/minio-go/v7":                  {"internal/store/s3"},
	"github.com/pkg/sftp":                           {"internal/store/sftp"},
	"github.com/pion/logging":                       {"discover"},
	"github.com/pion/mdns/v2":                       {"discover"},
	"github.com/urfave/cli/v2":                      {"cmd/resonate"},
	"github.com/xrash/smetrics":                     {"cmd/resonate"}, // as cli needs it, for what was probably meant
	"github.com/zeebo/blake3":                       {"merkle"},
	"go.etcd.io/bbolt":                              {"index"},
	"golang.org/x/crypto/ssh":                       {"internal/relay", "syncproto/sshconn"},
	"golang.org/x/net":                              {"discover"},
	"golang.org/x/sync/errgroup":                    {cli + "localnodes", cli + "server", "internal/store/backend", "internal/store/storetest", "node"},
	"golang.org/x/sys/unix":                         {cli + "terminal", "beneath", "bench/compare", "bench/far", "bench/mount", "control", "folder", "fusefs", "fusefs/foldtest", "internal/sockopt", "locking/desk", "locking/quorum", "service", "syncproto/sshconn", "watcher", "watcher/internal/kqueue", "watcher/internal/kqueue/standin"},
	"golang.org/x/term":                             {cli + "terminal"},
	"golang.org/x/text":                             {"fusefs/foldtest", "service"},
	"golang.org/x/time/rate":                        {"internal/relay", "syncproto/sshconn"},
	"google.golang.org/protobuf/encoding/protowire": {"merkle", "wire"},
}

// pure are the packages that decide and do not act; impure is what they therefore cannot need.
var (
	pure   = []string{"ignore", "internal/gitrepo", "internal/health", "locking", "merkle", "reconcile", "replica/internal/renames", "textmerge", "wire"}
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

func TestImportsPointDown(t *testing.T) {
	used := make(map[[2]string]bool)
	for _, s := range sources(t) {
		if within(s.pkg, simulator) {
			continue
		}
		allowed, known := imports[s.pkg]
		if !known {
			t.Errorf("%s: package %s is not in the table of imports", s.path, s.pkg)
		}
		for _, p := range s.imported(t) {
			ours, ok := strings.CutPrefix(p, module+"/")
			if !ok {
				continue
			}
			used[[2]string{s.pkg, ours}] = true
			if !slices.Contains(allowed, ours) && !slices.Contains(systemSeams, ours) {
				t.Errorf("%s: %s may not import %s", s.path, s.pkg, ours)
			}
		}
		used[[2]string{s.pkg}] = true
	}
	for pkg, allowed := range imports {
		if !used[[2]string{pkg}] {
			t.Errorf("the table names package %s, which is not there", pkg)
		}
		for _, below := range allowed {
			if !used[[2]string{pkg, below}] {
				t.Errorf("the table lets %s import %s, which it does not: take that out", pkg, below)
			}
		}
	}
}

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

// The packages below replica leave the catalog's fields to the catalog.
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
