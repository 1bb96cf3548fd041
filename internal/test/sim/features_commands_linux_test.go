package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
	"resonate/internal/network/members"
	"resonate/internal/test/sim/kernel"
	"resonate/locking"
	"resonate/pkg/fs/safefs"
)

var errNoCommand = errors.New("no such command")

// command takes a step of a feature script, and returns its result. The judge does not learn of it.
func (n *node) command(s step) (result any, err error) {
	if v, ok := verbs[s.verb]; ok {
		return nil, v.doIn(n.dir, s)
	}
	if result, err = n.machineStep(s); err != errNoCommand {
		return result, err
	}
	if disruptions[s.verb] != nil && s.verb != "pause" || s.verb == "sleep" {
		return nil, errNoCommand
	}
	n.awaitDaemon()
	ctx, cancel := context.WithTimeout(n.c.ctx, cmp.Or(duration(s.option("timeout")), 2*time.Minute))
	defer cancel()
	if d := n.daemon; d.serving {
		d.on(func() {
			if result, err = n.replicaCommand(ctx, s); err == errNoCommand && d.locker != nil {
				result, err = n.lockerCommand(ctx, s)
			}
		})
	}
	return result, err
}

func (n *node) awaitDaemon() {
	n.c.await(n.name+" runs", func() bool { return n.daemon.serving && !n.daemon.ending && n.daemon.ctx.Err() == nil })
}

// machineStep takes the steps that need no daemon.
func (n *node) machineStep(s step) (result any, err error) {
	f := n.c.feature
	switch s.verb {
	case "write":
		for _, word := range s.args {
			err = errors.Join(err, n.writeEntry(word))
		}
	case "rm":
		for _, path := range s.args {
			err = errors.Join(err, removeAll(n.abs(path), s))
		}
	case "append":
		err = write(n.abs(s.arg(0)), os.O_APPEND, f.content(s.arg(1)))
	case "open":
		f.open[n], err = os.OpenFile(n.abs(s.arg(0)), os.O_WRONLY, 0)
	case "open-empty":
		f.open[n], err = os.OpenFile(n.abs(s.arg(0)), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	case "print":
		_, err = f.open[n].WriteString(f.content(s.arg(0)))
	case "load":
		_, err = os.ReadFile(n.abs(s.arg(0)))
	case "close": // after writing a content, if one is given
		if len(s.args) > 0 {
			size, writeErr := f.open[n].WriteString(f.content(s.arg(0)))
			err = errors.Join(writeErr, f.open[n].Truncate(int64(size)))
		}
		err = errors.Join(err, f.open[n].Close())
	case "inode":
		f.inode, err = os.Lstat(n.abs(s.arg(0)))
	case "same-inode":
		info, err := os.Lstat(n.abs(s.arg(0)))
		return err == nil && os.SameFile(info, f.inode), err
	case "renumber":
		n.disk.Renumber()
	case "logged":
		return strings.Contains(n.c.log.String(), strings.Join(s.args, " ")), nil
	case "flags":
		n.setFlags(s)
	case "max-recv":
		n.limitReceiving(number(s.arg(0)))
	case "metered":
		n.metered.Store(s.arg(0) == "true")
		n.awaitDaemon()
		n.daemon.replica.RetryDownloads()
	case "restart":
		n.awaitDaemon()
		old := n.daemon
		n.stop(0)
		n.c.await(n.name+" runs again", func() bool { return n.daemon != old && n.daemon.serving })
	case "refuse":
		end := time.Now().Add(duration(s.arg(1)))
		n.fault = func(l safefs.Label) error {
			if string(l) == s.arg(0) && time.Now().Before(end) {
				return syscall.ENOSPC
			}
			return nil
		}
	case "slow-read":
		n.onCall = func(call kernel.Call) {
			if strings.Contains(call.Name, "read") && call.Path() == n.abs(s.arg(0)) {
				n.onCall = nil
				time.Sleep(duration(s.arg(1)))
			}
		}
	default:
		return n.diskStep(s)
	}
	return nil, err
}

// writeEntry creates what a word of the view "files" describes, with its directories.
func (n *node) writeEntry(word string) error {
	path, content, isFile := strings.Cut(word, "=")
	if !isFile {
		return os.MkdirAll(n.abs(path), 0o755)
	}
	if err := os.MkdirAll(filepath.Dir(n.abs(path)), 0o755); err != nil {
		return err
	}
	if target, ok := strings.CutPrefix(content, "@"); ok {
		return os.Symlink(target, n.abs(path))
	}
	return os.WriteFile(n.abs(path), []byte(n.c.feature.content(content)), 0o644)
}

func (n *node) replicaCommand(ctx context.Context, s step) (result any, err error) {
	r, path := n.daemon.replica, ""
	if len(s.args) > 0 && !strings.Contains(s.args[0], "=") {
		path = s.args[0]
	}
	ofList := map[string]func(context.Context, []string) (int, error){
		"approve": r.Approve, "revert": r.Revert, "ignore": r.Ignore, "unignore": r.Unignore, "pin": r.Pin, "unpin": r.Unpin,
	}
	if do := ofList[s.verb]; do != nil {
		return do(ctx, s.args)
	}
	switch s.verb {
	case "keep-both", "keep-mine", "keep-theirs", "keep-newer":
		return r.Resolve(ctx, path, control.Keep(strings.TrimPrefix(s.verb, "keep-")))
	case "select":
		return nil, r.Select(ctx, control.SelectionChange{Remove: []string{""}, Add: s.args})
	case "select-add":
		return nil, r.Select(ctx, control.SelectionChange{Add: s.args})
	case "select-remove":
		return nil, r.Select(ctx, control.SelectionChange{Remove: s.args})
	case "select-all":
		return nil, r.Select(ctx, control.SelectionChange{Add: []string{""}})
	case "selected": // "+DIR" for a selected directory, and "-DIR" for an unselected one
		sel, err := r.Selection(ctx, "")
		words := func(sign string, dirs []string) []string {
			return wordsOf(dirs, func(dir string) string { return sign + dir })
		}
		return append(words("+", sel.Selected), words("-", sel.Unselected)...), err
	case "ignored":
		list, err := r.Ignored(ctx)
		return wordsOf(list, func(p control.Pattern) string { return p.Pattern }), err
	case "pause":
		return r.Pause(ctx, duration(path))
	case "resume":
		return r.Resume(ctx)
	case "wait":
		return nil, r.Wait(ctx, path)
	case "wait-majority":
		return nil, r.WaitMajority(ctx, path)
	case "end-pass":
		there, peer := make(chan error), n.c.node(path)
		go func() { there <- peer.endPass(ctx, n) }()
		return nil, errors.Join(n.endPass(ctx, peer), <-there)
	case "check":
		return nil, r.Check(ctx, control.CheckOptions{Read: true}, func(report control.CheckReport) error {
			if d := report.Difference; d != nil {
				return fmt.Errorf("%s: %s", d.Path, d.What)
			}
			return nil
		})
	case "read":
		for _, path := range s.args {
			err = errors.Join(err, r.Fetch(ctx, path))
			r.Used(path)
		}
		return nil, err
	case "reach": // as fsync in the mount waits for a peer that keeps the content
		return nil, r.AwaitSyncLevel(ctx, []string{path}, replica.ReachPeer)
	case "stream": // as the mount reads a file that is not stored
		c, err := r.FetchAhead(ctx, path)
		if c == nil {
			return "downloaded", err
		}
		defer c.Close()
		data := make([]byte, c.Size())
		_, err = c.ReadAt(ctx, data, 0)
		return string(data), err
	case "lost":
		list, err := r.Lost(ctx)
		return wordsOf(list, func(f control.LostFile) string { return f.Path + ":" + f.State }), err
	case "accept-lost", "force-lost":
		return r.AcceptLost(ctx, s.args, s.verb == "force-lost")
	case "forget":
		id := n.c.node(path).daemon.replica.Members().Key().ID()
		return nil, r.ChangeMembers(ctx, func(set *members.Set) error {
			_, err := set.Forget(id, time.Now())
			return err
		})
	case "remote-rm":
		return r.RemoveElsewhere(path)
	case "remote-truncate":
		return r.EmptyElsewhere(path)
	case "remote-chmod":
		mode, err := strconv.ParseUint(s.arg(1), 8, 32)
		return r.SetElsewhere(path, new(uint32(mode)), nil), err
	case "remote-move-over":
		return nil, r.RenameOver(ctx, path, s.arg(1))
	case "remote-move":
		return nil, r.Rename(ctx, path, s.arg(1))
	case "base": // of the first conflict copy
		copies, _ := filepath.Glob(n.abs(path) + ".conflict-*") // without one the daemon answers
		var base strings.Builder
		err = r.ConflictBase(ctx, filepath.Base(append(copies, path)[0]), &base)
		return n.c.feature.spell(base.String()), err
	case "stamps": // how many operations have made the synced versions of the paths
		stamps := make(map[control.StampOf]bool)
		for _, path := range s.args {
			stamps[cmp.Or(n.why(path).Synced, new(control.SyncedEntry)).Author] = true
		}
		return len(stamps), nil
	}
	return n.historyCommand(ctx, s, path)
}

// lockerCommand takes the steps of package userlocks. "DIR/" means a directory and all below it. The commands after
// "lock" use the last lock that any node got for the path.
func (n *node) lockerCommand(ctx context.Context, s step) (result any, err error) {
	l, f := n.daemon.locker, n.c.feature
	path, below := strings.CutSuffix(s.arg(0), "/")
	ttl := cmp.Or(duration(s.option("ttl")), time.Hour)
	switch s.verb {
	case "lock":
		lock, err := l.Lock(ctx, control.LockRequest{
			Resource: control.Resource{Path: path, Below: below}, TTL: ttl, Wait: duration(s.option("wait")),
			Batch: s.has("batch"), RequestID: s.option("id"), Why: "test", Session: s.has("session"), Shared: s.has("shared"),
		})
		if err != nil {
			return nil, err
		}
		again := lock.Token == f.locks[path].Token
		f.locks[path] = lock
		return map[bool]string{false: "new", true: "same"}[again], nil
	case "unlock":
		return nil, l.Unlock(ctx, f.locks[path].ID)
	case "locked": // the paths of all explicit locks
		locks, err := l.Locks(ctx, control.Resource{})
		locks = slices.DeleteFunc(locks, func(l control.Lock) bool { return l.Delegated || l.State != "held" })
		return wordsOf(locks, func(l control.Lock) string { return l.Resource.Path }), err
	case "flock": // as a program in the mount that goes on to change the file
		h, err := n.daemon.replica.Acquire(ctx, []locking.Scope{{Kind: locking.OnePath, Path: path}}, replica.HoldOptions{Guaranteed: true})
		if err != nil {
			return nil, err
		}
		h.Locked()
		h.Declare("test", time.Now())
		f.flocked = h
		return nil, h.Add([]string{path})
	case "funlock":
		f.flocked.End()
		return nil, nil
	case "renew":
		return l.Renew(ctx, f.locks[path].ID, ttl)
	case "watch":
		return nil, l.Watch(ctx, f.locks[path].ID)
	case "put":
		path, word, _ := strings.Cut(s.arg(0), "=")
		q := control.FilePut{Path: path, Absent: s.has("absent"), Wait: time.Minute}
		_, created, err := l.Files().Put(ctx, q, strings.NewReader(f.content(word)))
		return created, err
	case "get":
		file, err := l.Files().Open(ctx, path)
		if err != nil {
			return nil, err
		}
		defer file.Content.Close()
		content, err := io.ReadAll(file.Content)
		return f.spell(string(content)), err
	}
	return nil, errNoCommand
}

// endPass ends this node's side of a pass at the first moment at which it is in sync with its only peer.
func (n *node) endPass(ctx context.Context, peer *node) error {
	begun := time.Now()
	for !slices.ContainsFunc(n.status().Peers, func(p control.Peer) bool { return p.InSync }) && ctx.Err() == nil {
		time.Sleep(time.Millisecond)
	}
	side, err := n.daemon.replica.AfterPass(ctx, peer.status().NodeID, begun)
	for _, d := range side.Differences {
		err = errors.Join(err, errors.New(d.Path+": "+d.Cause))
	}
	return err
}
