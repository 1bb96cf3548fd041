package basestore

import (
	"time"

	"resonate/merkle"
)

// This file holds texts in memory from the moment in which they are synced until the Store has
// them, and decides when they are packed.

const (
	// Delay is how long a text stays in memory. So packing costs an edit no time, and a text that was replaced
	// meanwhile need not be packed at all.
	Delay = 500 * time.Millisecond

	maxBytes     = 32 << 20
	crowdedBytes = 4 << 20
)

// FreshTexts are the texts in memory. The zero value is empty. It is not safe for concurrent use.
type FreshTexts struct {
	byHash map[merkle.Hash]*freshText
	queue  []*freshText // those that were not taken yet, the oldest first
	size   int
}

type freshText struct {
	Text
	path  string // that has had it; "": several
	added time.Time
}

// Len returns the number of texts.
func (t *FreshTexts) Len() int { return len(t.byHash) }

// Full reports whether there is no room for another text.
func (t *FreshTexts) Full() bool {
	return t.size+MaxText > maxBytes || len(t.byHash) >= DefaultMaxTexts
}

// Crowded reports whether the texts take more memory than edits need. They are then due at once.
func (t *FreshTexts) Crowded() bool {
	return t.size > crowdedBytes || len(t.byHash) > DefaultMaxTexts/2
}

// Get returns the text with a hash, or nil.
func (t *FreshTexts) Get(h merkle.Hash) []byte {
	if x := t.byHash[h]; x != nil {
		return x.Data
	}
	return nil
}

// Use reports whether the text with a hash is here, and notes that a path has it.
func (t *FreshTexts) Use(path string, h merkle.Hash) bool {
	x := t.byHash[h]
	if x != nil && x.path != path {
		x.path = ""
	}
	return x != nil
}

// Add keeps a text that is not here yet. The caller must not change data afterwards.
func (t *FreshTexts) Add(path string, h merkle.Hash, data []byte, now time.Time) {
	if t.byHash == nil {
		t.byHash = make(map[merkle.Hash]*freshText)
	}
	x := &freshText{Text{Hash: h, Data: data}, path, now}
	t.byHash[h], t.queue = x, append(t.queue, x)
	t.size += len(data)
}

// Due returns in how long the oldest text is to be packed; 0 if that is now, or there is none.
func (t *FreshTexts) Due(now time.Time) time.Duration {
	if len(t.queue) == 0 || t.Crowded() {
		return 0
	}
	return max(0, Delay-now.Sub(t.queue[0].added))
}

// Take returns the next texts to pack: up to a number, or until they have a size. They stay in memory until Drop. It
// leaves those that are less than half due, and drops those that the one path that has had them no longer needs.
func (t *FreshTexts) Take(number, size int, now time.Time, needs func(string, merkle.Hash) bool) (taken []Text) {
	for len(t.queue) > 0 && len(taken) < number && size > 0 && t.Due(now) <= Delay/2 {
		x := t.queue[0]
		t.queue[0], t.queue = nil, t.queue[1:]
		if x.path != "" && !needs(x.path, x.Hash) {
			t.Drop([]Text{x.Text})
			continue
		}
		taken = append(taken, x.Text)
		size -= len(x.Data)
	}
	return taken
}

// All returns all texts in no order, also those that were taken.
func (t *FreshTexts) All() (all []Text) {
	for _, x := range t.byHash {
		all = append(all, x.Text)
	}
	return all
}

// Drop forgets texts that Take has returned.
func (t *FreshTexts) Drop(texts []Text) {
	for _, x := range texts {
		t.size -= len(x.Data)
		delete(t.byHash, x.Hash)
	}
	if len(t.byHash) == 0 { // a map keeps its memory
		*t = FreshTexts{}
	}
}

const (
	rushFiles = 256     // new files within Delay that are a rush
	shortText = 2 << 10 // bytes of a text that costs less to pack than to open again
)

// A BulkDetector detects that many new files arrive, as in a first sync. Packing all their texts would slow that down.
// The zero value is ready for use.
type BulkDetector struct {
	since time.Time // when files began to count
	files int
	until time.Time
	long  int64 // bytes of the long texts that Admit has seen, since the count began that has led to a rush
}

// Add counts new files.
func (r *BulkDetector) Add(files int, now time.Time) {
	if now.Sub(r.since) > Delay {
		if r.since, r.files = now, 0; r.Lasts(now) == 0 {
			r.long = 0
		}
	}
	if r.files += files; files > 0 && r.files > rushFiles {
		r.until = now.Add(Delay)
	}
}

// Admit reports whether the text of a new file is to be stored from memory. In a rush, that holds for short texts and
// for the first long ones. The others are read after it.
func (r *BulkDetector) Admit(size int, now time.Time) bool {
	if r.Add(0, now); size > shortText {
		r.long += int64(size)
	}
	return size <= shortText || r.long <= crowdedBytes+MaxText || r.Lasts(now) == 0
}

// Lasts returns for how long the rush lasts if no more files arrive; 0 if there is none.
func (r *BulkDetector) Lasts(now time.Time) time.Duration { return max(0, r.until.Sub(now)) }
