package buildinfo

import (
	"runtime/debug"
	"testing"

	"resonate/syncproto"
)

func TestDescribeBuild(t *testing.T) {
	with := func(settings ...debug.BuildSetting) *debug.BuildInfo {
		return &debug.BuildInfo{Settings: settings}
	}
	revision := debug.BuildSetting{Key: "vcs.revision", Value: "0123456789abcdef"}
	rows := []struct {
		name string
		info *debug.BuildInfo
		want string // after the number
	}{
		{"nothing known", nil, ""},
		{"a checkout", with(revision), "+0123456789ab"},
		{"a changed checkout", with(revision, debug.BuildSetting{Key: "vcs.modified", Value: "true"}), "+0123456789ab.dirty"},
	}
	for _, row := range rows {
		if got, want := Describe(row.info).Version, syncproto.ReleaseName(syncproto.Release)+row.want; got != want {
			t.Errorf("%s: got %q, want %q", row.name, got, want)
		}
	}
}
