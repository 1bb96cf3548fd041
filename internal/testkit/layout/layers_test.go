package layout

import (
	"slices"
	"strings"
	"testing"
)

// layers lists the packages from the bottom up. A package may import its own layer and those before it. As for the go
// command, "x/..." is x and all below it. If several patterns match, the longest counts.
var layers = []struct{ name, patterns string }{
	{"system", "beneath/... chores durable wire internal/leaf/... internal/sys/..."},
	{"model", "audit bases ignore index locking members merkle reconcile textmerge internal/files/..."},
	{"disk and network", "control/... discover folder/... locking/desk locking/quorum syncproto/... transfer watcher/... internal/splitconflict"},

	{"core: state", "replica/internal/core/state/..."},
	{"core: disk", "replica/internal/core/disk/..."},
	{"core: peers", "replica/internal/core/peers/..."},
	{"core: safety", "replica/internal/core/safety/..."},

	{"features: history", "replica/internal/history/... internal/store/backend internal/store/earlier internal/store/format"},
	{"features: merge", "replica/internal/merge/..."},
	{"features: lock", "replica/internal/lock/..."},
	{"features: mount", "replica/internal/mount/..."},
	{"features: subset", "replica/internal/subset/..."},
	{"features: inspect", "replica/internal/inspect/... internal/survey"},

	{"replica", "replica"},
	{"node", "fusefs/... locker node/... internal/logins internal/machine internal/offers internal/relay internal/store/..."},
	{"program", "cmd/... desktop selftest service/... web/... internal/filemanager internal/glance internal/health internal/notices internal/rules"},

	{"not in the program", `bench/... docs/... examples/... packaging/... sim/... internal/testkit/... control/locktest
		fusefs/foldtest internal/store/memory internal/store/storetest replica/internal/fixture/...`},
}

// layerOf returns the index of a package's layer, or -1.
func layerOf(pkg string) int {
	found, longest := -1, 0
	for i, layer := range layers {
		for pattern := range strings.FieldsSeq(layer.patterns) {
			top, below := strings.CutSuffix(pattern, "/...")
			if matches := pkg == top || below && within(pkg, top); matches && len(top) > longest {
				found, longest = i, len(top)
			}
		}
	}
	return found
}

func TestImportsPointDown(t *testing.T) {
	for _, s := range sources(t) {
		own := layerOf(s.pkg)
		if own < 0 {
			t.Errorf("%s: package %s is in no layer: move it into one, or add it to layers", s.path, s.pkg)
			continue
		}
		for _, p := range s.imported(t) {
			if ours, ok := strings.CutPrefix(p, module+"/"); ok && layerOf(ours) > own {
				t.Errorf("%s (%s) may not import %s (%s)", s.path, layers[own].name, ours, layers[layerOf(ours)].name)
			}
		}
	}
}

func TestPurePackagesExist(t *testing.T) {
	all := sources(t)
	for _, pkg := range pure {
		if !slices.ContainsFunc(all, func(s source) bool { return s.pkg == pkg }) {
			t.Errorf("pure names the package %s, which is not there", pkg)
		}
	}
}
