package intent

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"resonate/internal/folder/index"
)

// received is what each release logs when it applies the changes of testdata/upgrade-killed.sh, which wrote these logs.
var received = []string{
	"put edited", "put created", "put link", "delete deleted", "metadata mode", "dir private", "dir new-dir",
	"put new-dir/file", "delete to-dir", "dir to-dir", "delete to-file", "put to-file", "move moved-here",
}

func TestLogsOfReleases(t *testing.T) {
	writtenAhead := map[string][]string{"sender": {"record edited", "record deleted", "seen ", "announced-move moved-here"}, "receiver": received}
	want := map[string]map[string][]string{
		"0.1": {"sender": {"published edited", "move moved-here"}, "receiver": received},
		"0.2": writtenAhead,
		"0.3": writtenAhead,
	}
	releases, err := os.ReadDir("testdata")
	if err != nil || len(releases) != len(want) {
		t.Fatalf("logs of %d releases, %v; want %d", len(releases), err, len(want))
	}
	for release, logs := range want {
		for node, some := range logs {
			intents, err := index.ReadIntents(filepath.Join("testdata", release, node))
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for _, i := range intents {
				if got = append(got, KindOf(i).String()+" "+i.Path); KindOf(i) == KindUnknown {
					t.Errorf("%s, %s: an intent of no kind: %+v", release, node, i)
				}
			}
			if missing := slices.DeleteFunc(slices.Clone(some), func(s string) bool { return slices.Contains(got, s) }); len(missing) > 0 {
				t.Errorf("%s, %s: %q are not among %s", release, node, missing, strings.Join(got, ", "))
			}
		}
	}
}

var names = [...]string{
	KindUnknown: "unknown", KindPut: "put", KindMetadata: "metadata", KindDir: "dir", KindDelete: "delete",
	KindClearFile: "clear-file", KindClearDir: "clear-dir", KindImpliedDir: "implied-dir", KindWritable: "writable",
	KindSetAside: "set-aside", KindEvict: "evict", KindMove: "move", KindRemoveTree: "remove-tree",
	KindBatchPart: "batch-part", KindVoid: "void", KindRecord: "record", KindSeen: "seen",
	KindAnnouncedMove: "announced-move", KindAnnouncedRemoval: "announced-removal", KindPublished: "published",
	KindBundle: "bundle",
}

func (k Kind) String() string { return names[k] }
