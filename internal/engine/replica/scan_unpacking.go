package replica

import (
	"time"

	"resonate/internal/engine/disk/editors"
	"resonate/internal/engine/disk/leakguard"
)

// unpackingHost is the scanner as the waits of new paths see it.
type unpackingHost struct{ sc *scanner }

func (h unpackingHost) ChoseGit(dir string) bool { return h.sc.rules.ChoseGit(dir) }
func (h unpackingHost) ReadRules(dir string)     { h.sc.refreshRules(dir) }

func (h unpackingHost) Survey(top string, since time.Time, seen leakguard.Names) leakguard.Survey {
	return leakguard.SurveyTree(h.sc.folder, top, since, seen)
}

func (h unpackingHost) SurveyFile(path string) leakguard.FileState {
	return leakguard.SurveyFile(h.sc.folder, path)
}

func (h unpackingHost) IsBesideIgnored(path string) bool {
	return h.sc.rules.HasIgnoredFile(dirOf(path)) && !h.sc.catalog.HasRules(path) && editors.DocumentOf(path) == ""
}
