package node

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"resonate/internal/daemon/hooks"
	"resonate/internal/folder/statefile"
	"resonate/internal/network/sshlogin"
	"resonate/internal/test/level"
)

// stateSamples have plausible contents for the files that a new node lacks, so that these can be cut.
var stateSamples = map[*statefile.File]string{
	statefile.Split:     "in use",
	statefile.Hooks:     `[{"name":"a","path":"","command":["true"],"timeout_seconds":1}]`,
	statefile.Logins:    `{"via":{}}`,
	statefile.Selection: "sync \"\"\nunselect \"photos\"\n",
	statefile.Paused:    "since 2026-01-02T03:04:05Z\n",
	statefile.Reach:     "port 7373\njoined desktop:7373\n",
	statefile.Shown:     "up to 1767323045000000",
}

// sampleOf returns contents for a file that the node has not written.
func sampleOf(f *statefile.File) []byte {
	if sample, ok := stateSamples[f]; ok {
		return []byte(sample)
	}
	if strings.HasSuffix(f.Format, "\n") {
		return []byte(strings.NewReplacer("%q", `"path"`, "%d", "12", "%t", "true", "%x", "abcd", "%s", "word").Replace(f.Format))
	}
	return []byte("\n\x10\n\x04path\x12\x08contents") // a message, if the file has one
}

// Each declared file is damaged in turn. The same node then starts, or it is refused with the file's path and remedy.
func TestDamagedStateFile(t *testing.T) {
	level.Slow(t)
	const garbage = "garbage \x00\xff\"\n\x0a\xff\xff\xff\xff\x0f{[\n"
	for _, declared := range statefile.All {
		t.Run(declared.Name, func(t *testing.T) {
			t.Parallel()
			m := newMachine(t, "a", map[string]string{"f": "one"})
			settled(t, m)
			id, state, f := m.nodeID(), m.replica.State(), declared.For("a")
			m.end()
			path := f.Path(state)
			own, err := f.Read(state)
			if err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700)); err != nil {
				t.Fatal(err)
			}
			whole := own
			if len(whole) == 0 {
				whole = sampleOf(declared)
			}
			for _, damage := range []struct {
				name string
				data []byte
			}{
				{"empty", nil},
				{"cut", whole[:len(whole)/2]},
				{"followed by garbage", append(bytes.Clone(whole), garbage...)},
				{"garbage", []byte(garbage)},
			} {
				if err := os.WriteFile(path, damage.data, 0o600); err != nil {
					t.Fatal(err)
				}
				_, errHooks := hooks.List(state) // the daemon reads these two, and not the node
				_, errLogins := sshlogin.Load(state)
				n, err := m.open()
				if err == nil {
					m.run(n)
					if store := statusOf(t, m).Store; store != nil && len(store.Problems) > 0 { // only the store is refused
						err = errors.New(store.Problems[0].Cause)
					}
					if m.end(); m.nodeID() != id {
						t.Fatalf("%s: got the node %s, want %s", damage.name, m.nodeID(), id)
					}
				}
				switch err := errors.Join(err, errHooks, errLogins); {
				case err == nil: // not all damage shows, but garbage does
					if damage.name == "garbage" && f.Remedy != "" && declared != statefile.HTTPKeys { // see package runner
						t.Errorf("%s: the node has started, want a refusal", damage.name)
					}
				case f.Remedy == "":
					t.Errorf("%s: got %v, want that the file is rebuilt", damage.name, err)
				case !strings.Contains(err.Error(), path) || !strings.Contains(err.Error(), f.Remedy):
					t.Errorf("%s: got %v, want the path and %q", damage.name, err, f.Remedy)
				}
			}
		})
	}
}
