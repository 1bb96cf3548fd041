package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/disk/metadata"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder"
	"resonate/internal/folder/audit"
	"resonate/internal/folder/index"
	"resonate/merkle"
)

// restoreTimeout is how long a restore waits for peers to take what was just changed here. A change may wait five
// seconds for its lock.
const restoreTimeout = 8 * time.Second

// errNotKept says that no history that could be asked has the wanted version. Peers send its text.
var errNotKept = errors.New("not in the history")

// isGone reports whether a listed version could not be read because it was removed meanwhile.
func isGone(err error) bool { return errors.Is(err, errNotKept) || errors.Is(err, fs.ErrNotExist) }

// A restoring is one restore.
type restoring struct {
	*Restorer
	top      string
	at       time.Time
	chooser  *chooser
	versions map[string][]version // by path, the newest first; also those that are stored under other names
	modes    notedModes
	made     []madeDir
	dirs     map[string]bool // that are known to exist
	done     []version
	earlier  int // how many files or databases have come back from before at
	failed   control.RestoreError
	notKept  map[string]bool // those of the failed paths whose versions were not found
	unasked  []string        // as in a survey

	mayMakeRoom bool // the versions that the restore needs are protected
}

// A madeDir is a directory that gets its attributes when all is in it.
type madeDir struct {
	path  string
	attrs merkle.Attributes
}

// Restore implements control.Restorer. It copies versions, so the histories keep them, too. What it puts in
// place is published like any edit.
func (r *Restorer) Restore(ctx context.Context, p string, at time.Time) (v control.Version, err error) {
	err = r.plan(ctx, restoration(p, at), func(j *restoring, wishes []restoreTarget) error {
		v, err = j.run(ctx, wishes)
		return err
	})
	return v, err
}

// A request says what is to be restored at and below top.
type request struct {
	top    string
	only   pathSet   // if set: the paths that it concerns
	at     time.Time // zero: the versions are chosen otherwise
	undoes bool      // it is for the last change, whichever that is
	choose func(*chooser) []restoreTarget
}

// restoration is the request for p as it was at a time, or else before its last change.
func restoration(p string, at time.Time) request {
	if at.IsZero() {
		return request{top: p, undoes: true, choose: (*chooser).latest}
	}
	return request{top: p, at: at, choose: func(c *chooser) []restoreTarget { return c.asOf(at) }}
}

// plan finds out what a request would restore, and calls use while the peers' versions can be fetched.
func (r *Restorer) plan(ctx context.Context, req request, use func(*restoring, []restoreTarget) error) error {
	if err := catalog.CheckPath(req.top); err != nil {
		return err
	}
	if req.only == nil {
		req.top = r.databaseFor(req.top)
	}
	if r.Begin != nil {
		defer r.Begin(ctx)()
	}
	settled, err := r.Host.Settle(ctx, req.top, restoreTimeout)
	if err == nil && req.undoes {
		err = refuseUnsent(req.top, settled.Unsent)
	}
	if err != nil {
		return err
	}
	s := r.newSurvey(ctx, req.top, settled.Peers)
	defer s.close()
	if req.only != nil {
		s.only = req.only
	}
	named := s.only
	s.only = r.withJournalPaths(named)
	if err := r.fill(ctx, s, listTimeout, true); err != nil {
		return err
	}
	c := r.newChooser(s)
	c.only = named
	job := &restoring{Restorer: r, top: req.top, at: req.at, versions: maps.Clone(c.versions), dirs: map[string]bool{"": true}, notKept: make(map[string]bool)}
	job.chooser, job.failed.Unasked, job.unasked = c, s.gaps(), s.unasked
	for path, list := range s.renamed {
		job.versions[path] = slices.SortedStableFunc(slices.Values(slices.Concat(job.versions[path], list)), byPathAndAge)
	}
	if job.modes, err = r.Modes.read(slices.Concat(slices.Collect(maps.Values(job.versions))...)); err != nil {
		return fmt.Errorf("read the modes of the versions: %w", err)
	}
	return use(job, job.withJournals(ctx, c, req.choose(c), req.undoes))
}

func (r *Restorer) newChooser(s *versionQuery) *chooser {
	c := &chooser{
		top: s.top, only: s.only, past: s.renames, versions: make(map[string][]version), renamed: s.renamed, store: s.store,
		onDisk: r.onDisk, inFolder: r.inFolder, ignored: r.Folder.Rules.Ignored, selection: r.Folder.Rules.Selection(),
		incomplete: len(s.unasked) > 0,
	}
	slices.SortStableFunc(s.versions, byPathAndAge)
	for _, v := range s.versions {
		c.versions[v.Path] = append(c.versions[v.Path], v)
	}
	return c
}

// refuseUnsent fails if the change that a restore of p would undo has not reached the peers. Then no history has what
// it has replaced.
func refuseUnsent(p string, unsent []Unsent) error {
	for _, u := range unsent {
		cause, remedy := "its last change has not been sent yet", "see why: resonate why; then try again, or choose a version with -at"
		if u.Held {
			cause, remedy = "its last change is held, so the peers still have the previous version", "undo the change with: resonate held revert"
		}
		if u.Deleted || u.Path == p {
			return &control.RestoreError{Missing: []control.Problem{{Path: u.Path, Cause: cause, Remedy: remedy, Since: time.Now()}}}
		}
	}
	return nil
}

func (r *Restorer) onDisk(path string) merkle.Kind {
	info, err := r.Folder.Root.Lstat(path)
	if err != nil {
		return 0
	}
	return cmp.Or(folder.KindOf(info.Kind), merkle.File)
}

// inFolder describes the file at path as a candidate for a restore. ok is false if there is none.
func (r *Restorer) inFolder(path string) (v version, ok bool) {
	info, err := r.Folder.Root.Lstat(path)
	v.kind, v.StoredAs = merkle.File, path
	v.HistoryVersion = control.HistoryVersion{Time: time.Now(), Size: info.Size, MTime: time.Unix(0, info.MTime), Kind: v.kind.String(), File: path}
	return v, err == nil && folder.KindOf(info.Kind) == merkle.File
}

// run restores all that it can, the files first. A failure does not stop the others.
func (j *restoring) run(ctx context.Context, wishes []restoreTarget) (control.Version, error) {
	j.failed.NotKept = true
	if len(wishes) == 0 {
		return control.Version{}, j.nothingToDo()
	}
	unlock, err := j.lock(ctx, wishes)
	if err != nil {
		return control.Version{}, err
	}
	defer unlock()
	defer j.History.Protect(ownFiles(wishes))()
	j.mayMakeRoom = j.MakeRoom != nil
	for _, dirs := range []bool{false, true} {
		for _, w := range wishes {
			switch {
			case (w.kind == merkle.Dir) != dirs || ctx.Err() != nil:
			case !dirs:
				j.restoreFile(ctx, w)
			case len(w.candidates) > 0 || len(j.failed.Missing) == 0: // else its mode may be with the missing files
				j.note(w, j.makeDir(ctx, w.path))
			}
		}
	}
	for _, d := range slices.Backward(j.made) {
		j.note(restoreTarget{path: d.path}, j.Folder.PutAttributes(dirLabels, d.path, &merkle.Entry{Attributes: metadata.WithInherited(j.Folder, d.path, d.attrs)}, new(index.Disk)))
	}
	if err := context.Cause(ctx); err != nil {
		return control.Version{}, err
	}
	if j.failed.Restored = len(j.done); len(j.failed.Missing) > 0 {
		j.failed.NotKept = j.failed.NotKept && len(j.done) == 0
		return control.Version{}, &j.failed
	}
	if len(j.done) == 0 && j.earlier > 0 {
		return control.Version{}, j.nothingToDo()
	}
	return j.summary(), nil
}

var dirLabels = folder.Labels{Owner: "restore.owner", Xattrs: "restore.xattrs", Chmod: "restore.chmod"}

// summary returns the restored file, or a sum if there are several.
func (j *restoring) summary() control.Version {
	sum := control.Version{Path: j.top, Kind: merkle.Dir.String(), Time: j.at}
	for _, v := range j.done {
		if v.Path == j.top {
			sum = v.Version
			break
		}
		sum.Size, sum.Peer = sum.Size+v.Size, cmp.Or(sum.Peer, v.Peer)
		if v.MTime.After(sum.MTime) {
			sum.MTime = v.MTime
		}
	}
	if len(j.done) == 1 && j.done[0].Path != j.top {
		sum.Only = j.done[0].Path
	}
	gaps := j.failed.Unasked
	if j.at.IsZero() { // what ended before this machine came is not the last change
		gaps = j.unasked
	}
	sum.Note, sum.Earlier = strings.Join(gaps, "; "), j.earlier
	return sum
}

const seeHistory = "list the earlier versions with: resonate history"

// nothingToDo is the error of a restore that has nothing to bring back.
func (j *restoring) nothingToDo() error {
	cause, remedy := "the history has no earlier version of it", seeHistory
	switch {
	case !j.at.IsZero():
		cause = "the history has no version from that time; the current one may be that version"
	case len(j.versions) > 0 && (j.top == "" || j.onDisk(j.top) == merkle.Dir):
		cause, remedy = "it has no deleted files to restore", "to restore an earlier version, name a file, or a time with -at; see: resonate history"
		j.failed.NotKept = false
	}
	j.miss(cmp.Or(j.top, "."), cause, remedy)
	return &j.failed
}

func (j *restoring) miss(path, cause, remedy string) {
	j.failed.Missing = append(j.failed.Missing, control.Problem{Path: path, Cause: cause, Remedy: remedy, Since: time.Now()})
}

// note lists a wish as missing, unless err is nil.
func (j *restoring) note(w restoreTarget, err error) {
	if errors.Is(err, errNotKept) {
		j.notKept[w.path] = true
	}
	remedy := seeHistory
	if len(j.versions[w.path]) > 0 {
		remedy = "other versions exist: list them with resonate history, then run resonate restore -at TIME"
	}
	switch {
	case err == nil:
	case errors.As(err, new(unnamedError)):
		j.failed.NotKept = false
		j.miss(w.path, err.Error(), "restore it by its full name, or copy it from there")
	case !errors.Is(err, errNotKept):
		j.failed.NotKept = false
		j.miss(w.path, err.Error(), "fix the cause, and restore it again")
	case w.movedTo != "":
		j.miss(w.path, "it was not deleted, but moved to "+w.movedTo, "move it back, or copy it; to undo an earlier change, restore it under its new name")
	case len(j.unasked) > 0:
		j.miss(w.path, "the version to restore is not in this folder's history, and some peers could not be reached", "try again when they are connected; "+remedy)
	case len(j.failed.Unasked) > 0:
		j.miss(w.path, "the version to restore is not in the history since this machine joined", remedy)
	default:
		j.miss(w.path, "the version to restore is not in the history, here or on any peer", remedy)
	}
}

// An unnamedError reports a version whose full name is unknown. Its value is where that version is stored.
type unnamedError string

func (e unnamedError) Error() string {
	return "the end of its long name is unknown; it is stored as " + string(e)
}

// restoreFile puts the wanted version of a file or a database in place, or lists it as missing.
func (j *restoring) restoreFile(ctx context.Context, w restoreTarget) {
	failed, err := j.put(ctx, w)
	if err == errNotKept && !j.at.IsZero() {
		err = j.putEarlier(ctx, w, failed)
	}
	if err == nil || failed.path == w.path {
		j.note(w, err)
		return
	}
	switch j.note(failed, err); {
	case w.stays:
	case err == errNotKept && len(j.unasked) == 0 && j.onDisk(w.path) == 0:
		w.journals = nil // the database replaces nothing, and is all that is left
		_, err = j.put(ctx, w)
		j.note(w, err)
	default:
		j.notKept[w.path] = err == errNotKept
		j.miss(w.path, "it is unchanged, because it can only be restored together with "+failed.path, seeHistory)
	}
}

// put puts all files of a wish in place, or none. With an error it returns the wish for the file that has caused it.
func (j *restoring) put(ctx context.Context, w restoreTarget) (restoreTarget, error) {
	if w.isDatabase {
		return j.putDatabase(ctx, w)
	}
	v, f, err := j.fetchWanted(ctx, w)
	if err == nil {
		err = j.Host.Put(ctx, f.Temp, f.Path, f.Attrs)
	}
	if err == nil {
		j.done = append(j.done, v)
	}
	return w, err
}

// fetchWanted fetches the first candidate that proves to be the wanted version, and makes its directory.
func (j *restoring) fetchWanted(ctx context.Context, w restoreTarget) (_ version, _ Fetched, failed error) {
	for _, v := range w.candidates {
		if _, _, is := j.History.Unnamed(v.HistoryVersion); is && v.Path != j.top {
			return v, Fetched{}, unnamedError(v.File)
		}
		temp := j.Folder.TempName()
		attrs, content, err := j.fetch(ctx, v, temp, w.states != nil)
		if isGone(err) {
			err = errNotKept
		}
		if err == nil && w.accepts(v, content) {
			dir, _ := merkle.SplitPath(w.path)
			if err = j.makeDir(ctx, dir); err == nil {
				v.Path = w.path // the file may have another name by now
				return v, Fetched{Temp: temp, Path: v.Path, Attrs: attrs, IsCurrent: w.stays}, nil
			}
		}
		_ = j.Folder.Root.Remove("restore.remove", temp) // else the next start does
		if err != errNotKept {
			failed = cmp.Or(failed, err)
		}
		if err != nil && w.content == (audit.ContentHash{}) {
			break // nothing would prove that the next one is no older version
		}
	}
	return version{}, Fetched{}, cmp.Or(failed, errNotKept)
}

// fetch copies a candidate to temp, and hashes it if asked. attrs is as for Host.Put.
func (j *restoring) fetch(
	ctx context.Context, v version, temp string, hash bool,
) (attrs *merkle.Attributes, content audit.ContentHash, err error) {
	get := func() {
		if v.from == nil {
			attrs, err = j.modes.of(v), j.History.CopyKept(ctx, v.HistoryVersion, temp)
		} else if attrs, err = v.download(j.Folder, temp); err != nil {
			err = fmt.Errorf("fetch it from %s: %w", v.Peer, err)
		}
	}
	if get(); folder.NoRoom(err) && j.mayMakeRoom && j.MakeRoom(ctx, v.Size, err) {
		get()
	}
	if err == nil && v.kind == merkle.File && hash {
		content, err = j.contentOf(ctx, temp)
	}
	return attrs, content, err
}

// ownFiles returns the files in this machine's history that some wishes may need.
func ownFiles(wishes []restoreTarget) (files []string) {
	for _, w := range wishes {
		files = append(files, ownFiles(w.journals)...)
		for _, v := range w.candidates {
			if v.from == nil {
				files = append(files, v.File)
			}
		}
	}
	return files
}

// contentOf hashes a file as the audit does.
func (r *Restorer) contentOf(ctx context.Context, file string) (content audit.ContentHash, err error) {
	f, err := r.Folder.Root.OpenFile(file)
	if err != nil {
		return content, err
	}
	defer f.Close()
	list, _, err := merkle.SplitFile(r.Folder.Reader(ctx, f, false), nil)
	return auditHash(list), err
}

func auditHash(list merkle.BlockList) audit.ContentHash {
	root := list.Root()
	return audit.ContentHash(root[:])
}

// makeDir makes a directory and those above it, as far as they are missing.
func (j *restoring) makeDir(ctx context.Context, path string) error {
	if j.dirs[path] {
		return nil
	}
	parent, _ := merkle.SplitPath(path)
	if err := j.makeDir(ctx, parent); err != nil {
		return err
	}
	switch j.onDisk(path) {
	case merkle.Dir:
	case 0:
		attrs, mode := j.dirAttributes(path), uint32(defaultDirMode)
		if attrs != nil {
			mode = j.Folder.ModeFor(attrs)
		}
		if err := j.Host.Mkdir(ctx, path, mode|0o700, attrs); err != nil {
			return err
		}
		if attrs != nil {
			j.made = append(j.made, madeDir{path, *attrs})
		}
	default:
		return fmt.Errorf("%s is no longer a directory: move it away first", path)
	}
	j.dirs[path] = true
	return nil
}

// defaultDirMode is the mode of a directory that no history has.
const defaultDirMode = 0o755

// dirAttributes returns what a deleted directory had, or nil: at the time of the restore, or else last.
func (j *restoring) dirAttributes(path string) *merkle.Attributes {
	var best *version
	for _, v := range j.versions[path] {
		if v.kind == merkle.Dir && (best == nil || !j.at.IsZero() && !v.Time.Before(j.at)) {
			best = &v
		}
	}
	switch {
	case best == nil:
		gone := control.HistoryVersion{Path: path, Time: cmp.Or(j.at, time.Now())}
		return j.modes.of(version{HistoryVersion: gone, kind: merkle.Dir})
	case best.from != nil:
		return best.dir
	}
	attrs, err := j.History.KeptAttributes(best.HistoryVersion)
	if err != nil { // it was trimmed meanwhile
		return nil
	}
	attrs = j.modes.complete(*best, attrs)
	return &attrs
}
