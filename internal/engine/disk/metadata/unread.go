package metadata

import (
	"time"

	"resonate/internal/folder/index"
	"resonate/pkg/fs/safefs"
)

// An earlier release has recorded files on macOS without their extended attributes. Unless they are read once, a peer's
// edit would replace a file whose tags nobody knows of.

// Begin takes the stored state of the last run.
func (r *Rules) Begin(last index.Meta) {
	if r.xattrsSince = last.XattrsSince; r.xattrsSince == 0 && safefs.XattrsAreNew {
		r.xattrsSince = time.Now().UnixNano()
	}
}

// Save adds to the stored state.
func (r *Rules) Save(m *index.Meta) { m.XattrsSince = r.xattrsSince }

// XattrsSince returns the time before which records were made without reading extended attributes.
func (r *Rules) XattrsSince() int64 { return r.xattrsSince }
