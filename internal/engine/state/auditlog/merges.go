package auditlog

import (
	"slices"
	"time"

	"resonate/internal/folder/audit"
	"resonate/merkle"
)

// maxMerges is how many of the latest merges are remembered, at least.
const maxMerges = 1 << 14

type merge struct {
	path string
	time time.Time
}

// Merged records that e became the synced version of path, and that it merges a local edit with the version theirs.
func (j *Writer) Merged(path string, e, theirs *merkle.Entry) {
	rec := RecordOf(audit.Published, path, e)
	author := theirs.Version.Author
	rec.Cause = "merged with a change by " + author.Short()
	if name := j.host.NodeName(author); name != "" {
		rec.Cause = "merged with a change by " + name + " (" + author.Short() + ")"
	}
	j.Add(rec)
	if len(j.merges) == 2*maxMerges {
		j.merges = slices.Delete(j.merges, 0, maxMerges)
	}
	j.merges = append(j.merges, merge{path, time.Now()})
}

// MergedSince returns the paths that this run has merged since a time, sorted.
func (j *Writer) MergedSince(since time.Time) (paths []string) {
	for _, m := range j.merges {
		if !m.time.Before(since) {
			paths = append(paths, m.path)
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}
