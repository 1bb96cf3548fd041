// Package buildinfo describes the version of the running program.
package buildinfo

import (
	"runtime"
	"runtime/debug"

	"resonate/syncproto"
)

// Info is what "resonate version -json" prints.
type Info struct {
	Version  string `json:"version"`
	Revision string `json:"revision,omitempty"`
	Modified bool   `json:"modified,omitempty"` // built from a tree with uncommitted changes
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

// Describe reads what the go command recorded in the binary; info may be nil. The version is the number of the
// release, and then the commit if that is known, as in 0.9+0123456789ab.
func Describe(info *debug.BuildInfo) Info {
	b := Info{Version: syncproto.ReleaseName(syncproto.Release), Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	if info == nil {
		return b
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Revision = s.Value
		case "vcs.modified":
			b.Modified = s.Value == "true"
		}
	}
	if b.Revision != "" {
		b.Version += "+" + b.Revision[:min(12, len(b.Revision))]
	}
	if b.Modified {
		b.Version += ".dirty"
	}
	return b
}
