package transfer

import (
	"encoding/hex"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/fs/diskspace"
	"resonate/pkg/fs/safefs"
)

// When a session breaks or the daemon exits, the fetched blocks of a large file stay in its temporary file. The next
// attempt resumes from there, even for a later version of the path. The file's name identifies the path, so this works
// across a restart. At most MaxParts are kept, each for at most partAge.
const (
	MaxParts   = 16
	partAge    = 24 * time.Hour
	offeredAge = 10 * time.Minute // for a prefetched file that was not announced, once nothing else is missing
)

// A PartialDownload is a partial download: a temporary file that holds some blocks of a large file.
type PartialDownload struct {
	temp    string // the name without its suffix
	since   time.Time
	offered bool             // it was prefetched
	content merkle.Hash      // zero: not known
	list    merkle.BlockList // blocks of the file, or of its beginning; nil: unknown, left by an earlier run
	have    []bool           // which blocks of list are present
	sparse  bool             // nothing but these blocks was ever written to the file
}

// PartialDownloads is the set of partial downloads. Only the owner's goroutine may use it.
type PartialDownloads struct {
	root   *safefs.Root
	remove func(l safefs.Label, temp string)
	byTag  map[string]*PartialDownload
}

// NewParts returns an empty set. It calls remove for each temporary file that is no longer needed.
func NewParts(root *safefs.Root, remove func(l safefs.Label, temp string)) *PartialDownloads {
	return &PartialDownloads{root: root, remove: remove, byTag: make(map[string]*PartialDownload)}
}

// Len returns how many parts are kept.
func (s *PartialDownloads) Len() int { return len(s.byTag) }

// Has reports whether there is a partial download for path.
func (s *PartialDownloads) Has(path string) bool { return s.byTag[partTag(path)] != nil }

// IsLong reports by its name whether a temporary file belongs to a large file. The next run reuses such files.
func IsLong(temp string) bool { return tagOf(temp) != "" }

// partTag returns the tag that identifies path at the end of the name of a large file's temporary file.
func partTag(path string) string {
	h := merkle.HashBlock([]byte(path))
	return hex.EncodeToString(h[:16])
}

// tagOf returns the tag in the name of a temporary file, or "" if there is none.
func tagOf(name string) string {
	name, ok := strings.CutSuffix(name, folder.Partial)
	i := strings.LastIndexByte(name, '-')
	if tag := name[i+1:]; ok && len(tag) == 32 {
		return tag
	}
	return ""
}

// Take returns the part that an earlier attempt has left for path, or else one with the same content, or nil. The
// caller then owns the part.
func (s *PartialDownloads) Take(path string, content merkle.Hash) *PartialDownload {
	tag := partTag(path)
	for t, p := range s.byTag {
		if s.byTag[tag] == nil && p.list != nil && p.content == content {
			tag = t
		}
	}
	p := s.byTag[tag]
	delete(s.byTag, tag)
	return p
}

// Keep keeps the fetched blocks of a failed long job for the next attempt. They include the part of an earlier attempt,
// so Keep removes that, unless the job never started. If the disk is full, Keep drops all parts, so that other files
// may still fit. It spares those of other files if this one would not fit without them either.
func (s *PartialDownloads) Keep(j *Job, err error) {
	if folder.NoRoom(err) {
		full, refused := errors.AsType[*diskspace.FullError](err)
		all := !refused && !errors.Is(err, errTested) || refused && full.Missing > 0 && s.Bytes() >= full.Missing
		defer s.dropIf(func(p *PartialDownload) bool { return all || p.temp == j.Temp })
	}
	tag, kept := partTag(j.Path), j.long.own.Kept
	switch {
	case kept == nil:
	case j.long.have == nil:
		s.addPart(tag, kept)
	default:
		s.remove("fetch.remove", kept.temp+folder.Partial)
	}
	if err != nil && j.hasSome() {
		s.addPart(tag, &PartialDownload{
			temp: j.Temp, since: time.Now(), content: j.Entry.Content, list: j.Blocks, have: j.long.have,
		})
	}
}

// KeepOffered keeps the prefetched blocks for the fetch that follows the announcement.
func (s *PartialDownloads) KeepOffered(j *Job, err error) {
	if !j.hasSome() || folder.NoRoom(err) {
		s.remove("offer.remove", j.Temp+folder.Partial)
		return
	}
	s.addPart(partTag(j.Path), &PartialDownload{
		temp: j.Temp, since: time.Now(), content: j.long.content, list: j.Blocks, have: j.long.have,
		offered: true, sparse: !j.long.ruined,
	})
}

// addPart keeps p for the path of tag. It drops that path's earlier part, and the oldest part if there are too many.
func (s *PartialDownloads) addPart(tag string, p *PartialDownload) {
	if old := s.byTag[tag]; old != nil {
		s.remove("fetch.remove", old.temp+folder.Partial)
	}
	s.byTag[tag] = p
	if len(s.byTag) <= MaxParts {
		return
	}
	oldest := tag
	for t, p := range s.byTag {
		if p.since.Before(s.byTag[oldest].since) {
			oldest = t
		}
	}
	s.dropPart(oldest)
}

func (s *PartialDownloads) dropPart(tag string) {
	s.remove("fetch.remove", s.byTag[tag].temp+folder.Partial)
	delete(s.byTag, tag)
}

// DropSettled drops the parts once this node has caught up with its peers. It keeps recent prefetched parts, which may
// still be announced.
func (s *PartialDownloads) DropSettled(now time.Time) {
	s.dropIf(func(p *PartialDownload) bool { return !p.offered || now.Sub(p.since) > offeredAge })
}

// DropOld drops the parts that are older than partAge.
func (s *PartialDownloads) DropOld(now time.Time) {
	s.dropIf(func(p *PartialDownload) bool { return now.Sub(p.since) > partAge })
}

// Bytes returns the disk space that the parts use.
func (s *PartialDownloads) Bytes() (n int64) {
	for _, p := range s.byTag {
		n += s.bytesOf(p)
	}
	return n
}

func (s *PartialDownloads) bytesOf(p *PartialDownload) (n int64) {
	if p.list == nil {
		info, _ := s.root.Lstat(p.temp + folder.Partial) // a missing file counts as 0
		return info.Size
	}
	for i, have := range p.have {
		if have {
			n += int64(p.list[i].Size)
		}
	}
	return n
}

// Limit drops the oldest parts until the rest use no more than most bytes, and returns their size.
func (s *PartialDownloads) Limit(most int64) int64 {
	bytes := s.Bytes()
	oldestFirst := func(a, b string) int { return s.byTag[a].since.Compare(s.byTag[b].since) }
	for _, tag := range slices.SortedFunc(maps.Keys(s.byTag), oldestFirst) {
		if bytes > most {
			bytes -= s.bytesOf(s.byTag[tag])
			s.dropPart(tag)
		}
	}
	return bytes
}

func (s *PartialDownloads) dropIf(drop func(*PartialDownload) bool) {
	for tag, p := range s.byTag {
		if drop(p) {
			s.dropPart(tag)
		}
	}
}

// Recover keeps a temporary file of an earlier run, if it belongs to a large file and has not expired.
func (s *PartialDownloads) Recover(name string) bool {
	tag := tagOf(name)
	info, err := s.root.Lstat(name)
	since, hasMetadata := time.Unix(0, info.MTime), info.Mode != 0o600
	if hasMetadata { // the file is complete, and already has its final mode and mtime
		since = time.Unix(0, info.CTime)
	}
	if tag == "" || err != nil || info.Kind != safefs.File || time.Since(since) > partAge {
		return false
	}
	if hasMetadata && s.root.Chmod("recover.chmod", name, 0o600) != nil {
		return false
	}
	s.addPart(tag, &PartialDownload{temp: strings.TrimSuffix(name, folder.Partial), since: since})
	return true
}
