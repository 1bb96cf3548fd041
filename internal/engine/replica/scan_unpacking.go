package replica

import (
	"time"

	"resonate/internal/engine/disk/editors"
	"resonate/internal/engine/disk/leakguard"
)

// When an archive is unpacked, its rule file may be written after the files that it ignores. Package leakguard makes
// new paths wait for that, and this file gives it access to the scanner.

// An unpackingHost answers the questions of leakguard.UnpackWaits about the disk and the rules.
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
