package replica

import (
	"errors"
	"slices"
	"strings"
	"syscall"

	"resonate/folder"
	"resonate/merkle"
)

// A directory with an encryption policy or a quota project of its own takes nothing that is renamed or linked into it
// from elsewhere, and gives nothing away (EXDEV). What is to stand there is copied to a temporary file beside its path
// first, and what is displaced there to the history afterwards. Which directories are such is found out by trying.

// copiedAtOnce is up to what size in bytes files are copied by the loop; longer ones are beside it.
const copiedAtOnce = 32 << 20

// tempAt returns the name of a temporary file that what stands at path can be renamed to.
func (r *Replica) tempAt(path string) string {
	if dir, _ := merkle.SplitPath(path); r.at(dir).is(noRenames) {
		return r.folder.TempIn(dir)
	}
	return r.folder.TempName()
}

// putAcrossDevices puts what could not be renamed to or from its path, for which cause is, by way of a temporary file beside
// it.
func (r *Replica) putAcrossDevices(p *putting, cause error) error {
	dir, _ := merkle.SplitPath(p.in.path)
	if r.at(dir).is(noRenames) && !r.elsewhere(p.in) {
		return cause
	}
	r.paths.mark(dir, noRenames)
	if r.elsewhere(p.in) {
		if p.in.disk.Size > r.atOnce && p.over == nil && slices.Contains(r.at(p.in.path).incoming, p.in) {
			return cause // which has bringBeside called
		}
		temp := r.tempAt(p.in.path) + folder.Partial
		disk, err := r.folder.CopyTemp(p.in.temp, temp, p.in.disk)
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
	job := r.newJob(in, r.tempAt(in.path)+folder.Partial)
	job.Blocks = in.fetched
	in.fetching, in.temp, in.linked = true, "", false
	r.workers.Go(func() {
		disk, err := r.folder.CopyTemp(old.temp, job.Temp, old.disk)
		r.post(func() {
			r.unneeded(&old)
			job.Ended(disk, err)
		})
	})
	return true
}

// keep takes what lies at from, displaced from the path p, to the history.
func (r *Replica) keep(from, p string) error {
	err := r.folder.Keep(from, p)
	if errors.Is(err, syscall.EXDEV) && !strings.HasPrefix(from, folder.TmpDir+"/") {
		return r.keepCopy(from, p)
	}
	return err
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
	temp := r.folder.TempName()
	if _, err = r.folder.CopyFile(from, temp+folder.Partial); err != nil {
		return err
	}
	if after, err := r.root.Lstat(from); err != nil || after != before { // somebody goes on writing to it
		return errors.Join(err, errChangedHere, r.root.Remove("apart.remove", temp+folder.Partial))
	}
	if err := r.keep(temp+folder.Partial, p); err != nil {
		return err
	}
	return r.root.Remove("apart.remove", from)
}

// tidyBeside deals with a temporary file that an earlier run has left beside its path: what was displaced may be a
// user's.
func (r *Replica) tidyBeside(path string) {
	_, name := merkle.SplitPath(path)
	switch {
	case r.folder.OfThisRun(name): // which needs it
	case strings.HasSuffix(name, folder.Partial):
		r.removeOrLeave("recover.remove", path)
	default:
		r.keepOrLeave(path, "lost+found/"+name)
	}
}
