package replication

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/syncproto"
)

// This file has the one rule for removing a copy from this disk: a peer that keeps its files must prove that it stores
// the file (Prove). A peer counts as such a keeper unless it is a lazy node, which may evict its downloads at any time,
// or a witness, which has no files.
//
// Two nodes must never both remove a file because each has confirmed its copy to the other. That cannot happen with a
// lazy node, because its copy never counts as a proof. Any other node removes only what it has unselected. It asks
// after saving that choice, and from then on denies its own copy (lackForPeers).

// isKeeper reports whether a peer counts as a lasting copy of the files that it stores. It does unless the peer is a
// lazy node, which may evict its downloads at any time, or a witness, which has no files.
func (t *Tracker) isKeeper(p *session.Peer) bool {
	return !t.sessions.LazyMembers()[p.ID] && !t.sessions.IsWitness(p.ID)
}

// Keepers returns the connected peers that are neither lazy nodes nor witnesses, in the order of their IDs. This node
// may remove its copy of a file only if one of them has proved that it stores the file.
func (t *Tracker) Keepers() (list []*session.Peer) {
	for _, id := range merkle.SortedNodes(t.peers) {
		if p := t.peers[id]; t.isKeeper(p) {
			list = append(list, p)
		}
	}
	return list
}

// Mirrored reports whether a peer that is neither lazy nor a witness has the same tree as this node, and has reported
// no file that it leaves out and no held change.
func (t *Tracker) Mirrored() bool {
	return slices.ContainsFunc(t.Keepers(), func(p *session.Peer) bool {
		return p.Root == t.tree.Root().State && !t.LeavesOut(p) && t.shortfalls.received[p].Held == 0
	})
}

// A File is a version of a file or symbolic link.
type File struct {
	Path  string
	Entry *merkle.Entry
}

// An Answer is what a peer has said about a File.
type Answer struct {
	Knows bool // its tree has the version
	// Differs is set if it has said that it stores the file, but has not sent the bytes that the file here has.
	Differs bool
	why     syncproto.MissingReason
}

// Stores reports whether the version is on the peer's disk.
func (a Answer) Stores() bool { return a.Knows && a.why == syncproto.LackNone && !a.Differs }

// Explain says why the peer does not store the file.
func (a Answer) Explain(path string) string {
	switch {
	case a.Differs:
		return "its copy of " + path + " could not be verified against the one here"
	case a.why == syncproto.LackNone:
		return "it does not have this version of " + path + " yet"
	}
	return explain(syncproto.MissingPath{Path: path, Why: a.why})
}

const (
	proofTime  = time.Minute // the timeout for the files of one query
	proofBytes = 64          // how many bytes of each file are compared
)

var errScanning = errors.New("it is still scanning its folder")

// Prove asks the peer p, one of Keepers, whether it stores files, and compares some bytes of each with those in root.
// That finds a file which the peer has lost without noticing. The loop must not call it.
func (t *Tracker) Prove(ctx context.Context, p *session.Peer, root *safefs.Root, files []File) ([]Answer, error) {
	var all []Answer
	for _, some := range perQuery(files) {
		ctx, cancel := context.WithTimeoutCause(ctx, proofTime, errSilent)
		answers, err := t.confirm(ctx, p, some)
		if err == nil {
			err = compareSamples(ctx, p, root, some, answers)
		}
		cancel()
		if err != nil {
			return nil, err
		}
		all = append(all, answers...)
	}
	return all, nil
}

// perQuery splits files into groups whose paths fit one message.
func perQuery(files []File) (groups [][]File) {
	first, bytes := 0, 0
	for i, f := range files {
		bytes += len(f.Path)
		if end := i + 1; end == len(files) || end-first == syncproto.MaxQueried || bytes >= syncproto.MaxFrame/2 {
			groups, first, bytes = append(groups, files[first:end]), end, 0
		}
	}
	return groups
}

// confirm asks a peer whether it has the versions of files in its tree and on its disk. The paths must fit one message.
func (t *Tracker) confirm(ctx context.Context, p *session.Peer, files []File) ([]Answer, error) {
	if p.IsStore {
		return nil, errStore
	}
	paths := make([]string, len(files))
	for i, f := range files {
		paths[i] = f.Path
	}
	a, err := t.ask(ctx, p, func(id uint64) syncproto.Message { return &syncproto.EntryQuery{ID: id, Paths: paths} })
	if err != nil {
		return nil, err
	}
	if a.Scanning {
		return nil, errScanning
	}
	answers := make([]Answer, len(files))
	for i := range min(len(files), len(a.Entries)) {
		answers[i] = Answer{Knows: a.Entries[i].Attributes == files[i].Entry.ContentHash(), why: a.Entries[i].Why}
	}
	return answers, nil
}

// firstLack returns why a peer does not store everything at and below a path.
func (t *Tracker) firstLack(ctx context.Context, p *session.Peer, path string) (syncproto.MissingReason, error) {
	for after := ""; ; {
		a, err := t.page(ctx, inquiry{peer: p}, syncproto.CopyQuery{Path: path, After: after})
		switch {
		case err != nil:
			return syncproto.LackMissing, err
		case a.Scanning:
			return syncproto.LackMissing, errScanning
		case len(a.Lacking) > 0:
			return cmp.Or(a.Lacking[0].Why, syncproto.LackMissing), nil
		case a.Next == "":
			return syncproto.LackNone, nil
		case a.Next == after:
			return syncproto.LackMissing, nil
		}
		after = a.Next
	}
}

// StoresAll reports whether a peer stores all that its tree has in a directory, including what this node ignores. If it
// has no such directory, StoresAll reports whether it would store one. The loop must not call it.
func (t *Tracker) StoresAll(ctx context.Context, p *session.Peer, dir string) bool {
	if p.IsStore {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, proofTime)
	defer cancel()
	why, err := t.firstLack(ctx, p, dir)
	return err == nil && why == syncproto.LackNone
}

// compareSamples asks a peer for some bytes of each file that it says it stores, and corrects the answers.
func compareSamples(ctx context.Context, p *session.Peer, root *safefs.Root, files []File, answers []Answer) error {
	var wants []syncproto.Want
	var whose []*Answer
	for i, f := range files {
		if !answers[i].Stores() || f.Entry.Kind != merkle.File || f.Entry.Size == 0 {
			continue
		}
		answers[i].Differs = true
		if w, err := sample(root, f); err == nil {
			wants, whose = append(wants, w), append(whose, &answers[i])
		}
	}
	return requestBlocks(ctx, p, wants, func(i int, err error) { whose[i].Differs = err != nil })
}

// sample returns a request for a few bytes at a random offset of a local file.
func sample(root *safefs.Root, file File) (w syncproto.Want, err error) {
	f, err := root.Open(file.Path)
	if err != nil {
		return w, err
	}
	defer f.Close()
	e := file.Entry
	data := make([]byte, min(proofBytes, e.Size))
	w = syncproto.Want{Path: file.Path, Content: e.Content, Offset: rand.Int64N(e.Size - int64(len(data)) + 1)}
	_, err = f.ReadAt(data, w.Offset)
	w.Block = merkle.Block{Hash: merkle.HashBlock(data), Size: uint32(len(data))}
	return w, err
}

// requestBlocks requests blocks of a peer, and passes the outcome of each request to result.
func requestBlocks(ctx context.Context, p *session.Peer, wants []syncproto.Want, result func(int, error)) error {
	if len(wants) == 0 {
		return nil
	}
	stream, err := p.Link.OpenBlocks(ctx)
	if err != nil {
		return err
	}
	fetcher := syncproto.NewFetcher(stream)
	defer fetcher.Close()
	defer context.AfterFunc(ctx, func() { fetcher.Close() })()
	return fetcher.Blocks(wants, func(i int, _ []byte, err error) error {
		result(i, err)
		return nil
	})
}
