package replica

import (
	"time"

	"resonate/internal/engine/disk/leakguard"
)

// unpackingHost is the scanner as the waits of new directories see it.
type unpackingHost struct{ sc *scanner }

func (h unpackingHost) IncludesGit(dir string) bool { return h.sc.rules.IncludesGit(dir) }
func (h unpackingHost) ReadRules(dir string)        { h.sc.refreshRules(dir) }

func (h unpackingHost) Survey(top string, since time.Time, seen leakguard.Names) leakguard.Survey {
	return leakguard.SurveyTree(h.sc.folder, top, since, seen)
}
