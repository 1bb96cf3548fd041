package checkpoint

import (
	"time"

	"resonate/internal/folder/statefile"
	"resonate/merkle"
)

// facts are what is known of one content of a database on this disk, and of the logs that came after it. Each stays
// true, so a stored copy does no harm if it is out of date.
type facts struct {
	Path    []byte      `json:"path"` // not a string: it need not be UTF-8
	Content merkle.Hash `json:"content"`

	Log     merkle.Component `json:"log"`     // the origin of the last log
	Follows bool             `json:"follows"` // that log was written for Content
	Result  merkle.Hash      `json:"result"`  // the content after its checkpoint; zero: not known
	Size    int64            `json:"size"`    // of Result; 0 if an earlier release has predicted it
	First   merkle.Stamp     `json:"first"`   // of this node's first log for Content; 0: none

	Had       merkle.Vector `json:"had"`     // the origins of the peers' logs that this disk has had
	Claims    merkle.Vector `json:"claims"`  // those of Had that cover no other version of the database
	Uncertain bool          `json:"doubted"` // the author of one of them may have lost versions
}

// A database is a file that has or had a log beside it.
type database struct {
	facts
	stored facts // as in the state directory

	tried     merkle.Component // the last log for which a prediction has begun
	restUntil time.Time
}

func (d *database) setResult(p pages) { d.Result, d.Size = p.hash, p.size }

func (d *database) needsPrediction() bool { return d.Follows && d.Result.IsZero() && d.tried != d.Log }

// prove notes that the database's entry covers all its versions up to known.
func (d *database) prove(known merkle.Vector) {
	for _, c := range d.Had {
		if known.Of(c.Node) >= c.Stamp {
			d.Claims = d.Claims.With(c.Node, c.Stamp)
		}
	}
}

// gapsOfClaims returns the gaps for a version that has seen the given vector, and adds the claims. Without them it
// would displace versions of a log's author that have not arrived yet, or that the author has lost.
func (d *database) gapsOfClaims(seen merkle.Vector) (gaps []merkle.Gap) {
	for _, c := range d.Had {
		after := seen.Of(c.Node)
		if !d.Uncertain {
			after = max(after, d.Claims.Of(c.Node))
		}
		if after < c.Stamp-1 {
			gaps = append(gaps, merkle.Gap{Node: c.Node, After: after, Last: c.Stamp - 1})
		}
	}
	return gaps
}

// A store is the state directory, which has one file of facts for each database.
type store string

func fileFor(path string) *statefile.File {
	return statefile.Checkpoints.For(merkle.HashBlock([]byte(path)).String())
}

// load returns the stored facts, and removes damaged ones.
func (s store) load() (all []facts) {
	for _, file := range statefile.Checkpoints.List(string(s)) {
		var f facts
		if file.LoadJSON(string(s), &f) != nil || fileFor(string(f.Path)).Name != file.Name {
			_ = file.Remove(string(s)) // or at the next start
			continue
		}
		all = append(all, f)
	}
	return all
}

func (s store) save(f facts) error { return fileFor(string(f.Path)).WriteJSON(string(s), f) }

func (s store) remove(path string) error { return fileFor(path).Remove(string(s)) }
