package replica

import (
	"cmp"
	"time"
)

// This file stops a replica. A stop must be quick even if the disk is slow, so the last commit has a timeout. That is
// safe, because the next run recovers from the intents. The folder stays locked until the commit has really ended.

// endTime is how long Run waits for the last commit. Together with a node's last upload, a stop takes under four
// seconds.
const endTime = 1400 * time.Millisecond

// carriedEndTime replaces endTime for a folder on a disk that is carried between machines. The next machine would take
// unsaved state for a loss of power.
const carriedEndTime = time.Minute

// end waits for all goroutines, and commits the remaining state. After a timeout it returns nil, and leaves that work
// running in the background.
func (r *Replica) end(clean bool) error {
	r.sessions.CloseAll()
	r.backlog.transfers.Close()
	limit := cmp.Or(r.o.EndTime, endTime)
	done, soon := make(chan error, 1), time.Now().Add(limit/3)
	if r.folder.Portable {
		limit = carriedEndTime
	}
	go func() {
		r.loop.Drain()
		r.watching.Wait()
		err := r.finalCommit(clean)
		if clean {
			r.checkpoints.Finish(soon)
			r.bases.Finish(soon)
		}
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-time.After(limit):
		r.log.Warn("the disk is busy: the remaining state will be saved at the next start")
		r.abandoned = true
		go func() { // ends with the disk's work, or the process
			<-done
			r.releaseFolder()
		}()
		return nil
	}
}

// Close releases the folder. Run does that itself, so use it only if Run is never called.
func (r *Replica) Close() {
	if !r.abandoned { // if it is abandoned, end releases the folder after the last commit to the index
		r.releaseFolder()
	}
}

// releaseFolder closes all files, and releases the claim on the folder.
func (r *Replica) releaseFolder() {
	r.stop(nil)
	r.watching.Wait()
	if r.intents != nil {
		r.intents.Close()
	}
	if r.index != nil {
		r.index.Close()
	}
	r.catalog.Close()
	r.audit.Close()
	r.bases.Close()
	r.readOnly.Close()
	r.scanner.spans.Close()
	r.editors.Close()
	r.mountLocks.Close()
	r.history.Close()
	r.folder.Close()
}
