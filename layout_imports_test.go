package resonate_test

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
	"internal/unit":      {"internal/gitrepo"},
	"internal/idle":      nil,
	"internal/listorder": nil,
	"internal/survey": {
		"folder", "ignore", "index", "internal/structured", "merkle", "reconcile", "textmerge", "internal/unit",
	},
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
		"internal/samefile",
		"audit", "bases", "beneath", "chores", "control", "folder", "ignore", "index", "internal/survey", "locking",
		"locking/desk", "members", "merkle", "reconcile", "replica/internal/barriers", "replica/internal/batches",
		"replica/internal/blockserver", "replica/internal/boot", "replica/internal/cache", "replica/internal/catalog",
		"replica/internal/check", "replica/internal/conflicts", "replica/internal/contents", "replica/internal/copies",
		"replica/internal/delivery", "replica/internal/documents", "replica/internal/dryscan",
		"replica/internal/evidence", "replica/internal/fileapi", "replica/internal/flush", "replica/internal/fresh",
		"replica/internal/fsclock", "replica/internal/hardlinks", "replica/internal/history",
		"replica/internal/inquiry", "replica/internal/intent", "replica/internal/journal", "replica/internal/lineage",
		"replica/internal/loop", "replica/internal/marks", "replica/internal/mergebase", "replica/internal/metadata",
		"replica/internal/mountlock", "replica/internal/oldfolder", "replica/internal/partial",
		"replica/internal/pause", "replica/internal/permits", "replica/internal/pins", "replica/internal/placer",
		"replica/internal/progress", "replica/internal/recovery", "replica/internal/splits",
		"replica/internal/renames", "replica/internal/recent", "replica/internal/report", "replica/internal/readahead",
		"replica/internal/reread", "replica/internal/rollback", "replica/internal/session", "replica/internal/shelf",
		"replica/internal/spans", "replica/internal/temps", "replica/internal/triage", "syncproto",
		"syncproto/sshconn", "textmerge", "transfer", "watcher", "replica/internal/events",
		"replica/internal/problems", "replica/internal/gitsync", "internal/idle", "replica/internal/expected",
		"replica/internal/selection", "internal/unit", "replica/internal/firstscan", "replica/internal/hold",
		"replica/internal/inuse", "replica/internal/unitorder", "replica/internal/moves",
	},
	"replica/internal/selection": {
		"beneath", "control", "durable", "folder", "ignore", "merkle", "replica/internal/catalog",
		"replica/internal/copies", "replica/internal/loop", "replica/internal/pathlist", "replica/internal/placer",
		"replica/internal/problems", "replica/internal/session", "replica/internal/temps", "reconcile",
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
		"replica/internal/temps", "transfer", "beneath", "internal/unit",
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
		"replica/internal/pathlist", "replica/internal/temps", "wire", "internal/unit",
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
	"replica/internal/inuse":    {"beneath", "internal/unit", "merkle", "replica/internal/problems"},
	"replica/internal/marks": {
		"beneath", "folder", "locking", "merkle", "replica/internal/catalog", "replica/internal/loop",
		"replica/internal/pathset",
	},
	"replica/internal/mergebase": {
		"bases", "folder", "index", "merkle", "reconcile", "replica/internal/catalog", "replica/internal/fresh",
		"replica/internal/loop", "replica/internal/pathset", "internal/structured", "textmerge", "transfer",
	},
	"replica/internal/metadata": {
		"internal/samefile",
		"beneath", "folder", "index", "internal/macattr", "merkle", "replica/internal/catalog", "replica/internal/fsclock",
	},
	"replica/internal/mountlock": {
		"folder", "index", "locking", "locking/desk", "merkle", "reconcile", "replica/internal/barriers",
		"replica/internal/catalog", "replica/internal/delivery", "replica/internal/fence", "replica/internal/loop",
		"replica/internal/permits", "replica/internal/session", "syncproto", "internal/sleep", "internal/idle",
		"replica/internal/events", "replica/internal/problems",
	},
	"replica/internal/oldfolder": {
		"beneath", "folder", "index", "merkle", "reconcile", "replica/internal/catalog", "replica/internal/lineage",
		"replica/internal/session", "internal/unit",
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
		"replica/internal/problems", "replica/internal/renames",
	},
	"replica/internal/pins": {"durable", "merkle", "replica/internal/pathlist"},
	"replica/internal/recovery": {
		"internal/samefile",
		"beneath", "control", "folder", "index", "members", "merkle", "reconcile", "replica/internal/catalog",
		"replica/internal/fileapi", "replica/internal/fsclock", "replica/internal/intent", "replica/internal/journal",
		"replica/internal/lineage", "replica/internal/metadata", "replica/internal/session",
		"replica/internal/temps", "transfer",
	},
	"replica/internal/renames": {"merkle"},
	"replica/internal/splits": {
		"durable", "merkle", "reconcile", "replica/internal/catalog", "replica/internal/loop", "replica/internal/pathlist",
	},
	"replica/internal/report": {
		"beneath", "control", "folder", "index", "members", "merkle", "replica/internal/catalog",
		"replica/internal/check", "replica/internal/session", "replica/internal/shelf", "watcher", "reconcile",
	},
	"replica/internal/reread": {
		"control", "folder", "index", "merkle", "replica/internal/catalog", "replica/internal/loop",
	},
	"replica/internal/progress": {"beneath", "control", "merkle", "syncproto", "transfer"},
	"replica/internal/rollback": {
		"beneath", "folder", "internal/sleep", "locking", "merkle", "replica/internal/loop", "replica/internal/temps",
		"replica/internal/catalog", "internal/unit",
	},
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
	"replica/internal/documents": {"folder", "index", "locking", "merkle", "reconcile"},
	"replica/internal/batches":   {"locking", "replica/internal/pathlist"},
	"replica/internal/blockserver": {
		"beneath", "folder", "merkle", "replica/internal/catalog", "replica/internal/loop",
		"replica/internal/session", "syncproto", "transfer",
	},
	"replica/internal/firstscan": {
		"audit", "folder", "index", "internal/unit", "merkle", "replica/internal/catalog", "replica/internal/gitsync",
		"replica/internal/journal", "replica/internal/loop",
	},
	"replica/internal/hold":      {"control", "folder", "index", "internal/unit", "merkle", "reconcile"},
	"replica/internal/unitorder": {"internal/unit", "merkle"},
	"replica/internal/moves": {
		"beneath", "folder", "index", "merkle", "reconcile", "replica/internal/catalog", "replica/internal/inuse",
		"replica/internal/loop", "replica/internal/pathlist", "replica/internal/session", "syncproto",
	},
	"replica/internal/triage": {
		"internal/samefile",
		"ignore", "index", "merkle", "reconcile", "replica/internal/catalog", "replica/internal/metadata",
		"replica/internal/oldfolder", "internal/unit", "replica/internal/hold",
	},
	"replica/internal/dryscan": {
		"replica/internal/moves",
		"internal/samefile",
		"replica/internal/gitsync", "beneath", "control", "folder", "ignore", "index", "internal/survey", "merkle",
		"reconcile", "replica/internal/catalog", "replica/internal/lineage", "replica/internal/evidence",
		"replica/internal/fsclock", "replica/internal/mergebase", "replica/internal/metadata",
		"replica/internal/oldfolder", "replica/internal/triage", "replica/internal/firstscan", "replica/internal/hold",
	},
	"replica/internal/intent": {"index", "merkle"},
	"replica/internal/placer": {
		"internal/samefile",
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
		"chores", "control", "durable", "internal/idle", "internal/sleep", "internal/store/backend",
		"internal/store/format", "members", "merkle", "reconcile", "replica", "syncproto", "internal/unit",
	},
	"internal/store/format": {
		"beneath", "internal/crockford", "internal/store/backend", "members", "merkle", "syncproto", "wire",
	},
	"internal/store/memory": {"internal/store/backend"}, // for tests and the simulator

	"web":               {"beneath", "control", "textmerge", "internal/health", "internal/rules", "internal/sleep"},
	"internal/health":   {"control"},
	"internal/samefile": {"index"},
	"internal/rules":    {"beneath", "folder", "ignore"},

	"folder/internal/lastrules": {"beneath", "durable"},
	"internal/structured":       {"textmerge"},

	"folder":            {"internal/samefile", "beneath", "control", "durable", "folder/internal/lastrules", "ignore", "index", "merkle", "reconcile", "syncproto/sshconn"},
	"transfer":          {"beneath", "folder", "index", "merkle", "syncproto", "internal/sleep"},
	"reconcile":         {"internal/gitrepo", "merkle", "textmerge", "wire"},
	"index":             {"durable", "merkle", "wire"},
	"syncproto":         {"merkle", "wire"},
	"syncproto/sshconn": {"chores", "durable", "internal/process", "internal/sleep"},
	"beneath":           {"internal/macattr", "internal/winfs"},
	"fusefs": {
		"beneath", "fusefs/internal/shown", "internal/idle", "internal/sleep", "internal/listorder", "internal/unit",
	},
	"fusefs/foldtest":   nil, // for tests alone: no other package may import it
	"ignore":            {"internal/unit"},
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
