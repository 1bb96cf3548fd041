package replica

import (
	"encoding/hex"
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"resonate/beneath"
	"resonate/control"
	"resonate/index"
	"resonate/merkle"
)

// A directory with an encryption policy or a quota project of its own takes nothing that is renamed or linked into it
// from elsewhere, and gives nothing away (EXDEV). What is to stand there is copied to a temporary file beside its path
// first, and what is displaced there to the history afterwards. Which directories are such is found out by trying.

// besidePrefix begins the names of these temporary files, which are resonate's own (ours.go). They end as others do
// (partial).
const besidePrefix = StateDir + "-tmp-"

// copiedAtOnce is up to what size in bytes files are copied by the loop; longer ones are beside it.
const copiedAtOnce = 32 << 20

// isBeside tells whether a path has the name of one.
func isBeside(path string) bool {
	i := strings.LastIndexByte(path, '/') + 1
	rest, is := strings.CutPrefix(path[i:], besidePrefix)
	return is && besideName.MatchString(rest)
}

// besideName is what follows besidePrefix: see tempName.
var besideName = regexp.MustCompile(`^[0-9a-f]{8}-[0-9]+(\.part)*$`)

// tempAt returns the name of a temporary file that what stands at path can be renamed to.
func (r *Replica) tempAt(path string) string {
	temp := r.tempName()
	if dir, _ := merkle.SplitPath(path); r.at(dir).is(noRenames) {
		return merkle.Join(dir, besidePrefix+temp[len(tmpDir)+1:])
	}
	return temp
}

// putApart puts what could not be renamed to or from its path, for which cause is, by way of a temporary file beside
// it.
func (r *Replica) putApart(p *putting, cause error) error {
	dir, _ := merkle.SplitPath(p.in.path)
	if r.at(dir).is(noRenames) && !r.elsewhere(p.in) {
		return cause
	}
	r.paths.mark(dir, noRenames)
	if r.elsewhere(p.in) {
		if p.in.disk.Size > r.atOnce && p.over == nil && slices.Contains(r.at(p.in.path).incoming, p.in) {
			return cause // which has bringBeside called
		}
		temp := r.tempAt(p.in.path) + partial
		disk, err := r.copyTemp(p.in.temp, temp, p.in.disk)
		if err != nil {
			return err
		}
		r.unneeded(p.in)
		p.in.temp, p.in.disk, p.in.linked = temp, disk, false
	}
	return r.replace(p)
}

// elsewhere tells whether the temporary file of in lies in another directory than that in which it is to stand.
func (r *Replica) elsewhere(in *incoming) bool {
	dir, _ := merkle.SplitPath(in.path)
	at, _ := merkle.SplitPath(in.temp)
	return in.temp != "" && at != dir
}

// bringBeside has the long temporary file of in copied to where it can be renamed from, beside the loop. It returns
// false where that is not what it lacks.
func (r *Replica) bringBeside(in *incoming, cause error) bool {
	if !errors.Is(cause, syscall.EXDEV) || !r.elsewhere(in) {
		return false
	}
	old := *in
	job := &fetchJob{in: in, path: in.path, entry: in.theirs, blocks: in.fetched, temp: r.tempAt(in.path) + partial}
	in.fetching, in.temp, in.linked = true, "", false
	r.workers.Go(func() {
		disk, err := r.copyTemp(old.temp, job.temp, old.disk)
		r.post(func() {
			r.unneeded(&old)
			r.fetched(job, disk, err)
		})
	})
	return true
}

// copyTemp copies the temporary file from, of which have tells, with all that it has, and returns what is recorded of
// the copy.
func (r *Replica) copyTemp(from, to string, have index.Disk) (index.Disk, error) {
	info, err := r.copyFile(from, to)
	if err != nil {
		return index.Disk{}, err
	}
	return withAttributes(diskOf(info), have), nil
}

// copyFile copies a file or a symbolic link, with its attributes and its date.
func (r *Replica) copyFile(from, to string) (beneath.Info, error) {
	info, err := r.root.Lstat(from)
	if err != nil {
		return info, err
	}
	if info.Kind != beneath.File && info.Kind != beneath.Symlink {
		return info, &os.LinkError{Op: "copy", Old: from, New: to, Err: syscall.EXDEV}
	}
	if err = r.copyKept(control.Kept{Kind: kindOf(info.Kind).String(), File: from}, to); err == nil && info.Kind == beneath.Symlink {
		err = r.root.SetMTime("apart.mtime", to, info.MTime)
		if err == nil && r.o.KeepOwner {
			err = r.root.Chown("apart.owner", to, info.UID, info.GID)
		}
	}
	if err != nil {
		return info, err
	}
	return r.root.Lstat(to)
}

// keepCopy takes what was displaced from the path p to the history, where it cannot be renamed to that.
func (r *Replica) keepCopy(from, p string) error {
	info, err := r.root.Lstat(from)
	if err != nil {
		return err
	}
	if info.Size <= r.atOnce {
		return r.keepCopied(from, p)
	}
	r.workers.Go(func() {
		if err := r.keepCopied(from, p); err != nil {
			r.post(func() { r.leave(from, p, err) })
		}
	})
	return nil
}

func (r *Replica) keepCopied(from, p string) error {
	before, err := r.root.Lstat(from)
	if err != nil {
		return err
	}
	temp := r.tempName()
	if _, err = r.copyFile(from, temp+partial); err != nil {
		return err
	}
	if after, err := r.root.Lstat(from); err != nil || after != before { // somebody goes on writing to it
		return errors.Join(err, errChangedHere, r.root.Remove("apart.remove", temp+partial))
	}
	if err := r.keep(temp+partial, p); err != nil {
		return err
	}
	return r.root.Remove("apart.remove", from)
}

// tidyBeside deals with a temporary file that an earlier run has left beside its path: what was displaced may be a
// user's.
func (r *Replica) tidyBeside(path string) {
	_, name := merkle.SplitPath(path)
	switch {
	case strings.HasPrefix(name, besidePrefix+hex.EncodeToString(r.boot[:4])): // of this run, which needs it
	case strings.HasSuffix(name, partial):
		r.removeOrLeave("recover.remove", path)
	default:
		r.keepOrLeave(path, "lost+found/"+name)
	}
}
