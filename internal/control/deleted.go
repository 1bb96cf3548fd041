package control

import "time"

// DeletedFiles is the answer to [Restorer.Deleted].
type DeletedFiles struct {
	Files   []DeletedFile `json:"files"`             // by path
	Unasked []string      `json:"unasked,omitempty"` // as in AllHistory
	More    bool          `json:"more,omitempty"`    // from LastDeleted: there may be earlier deletions
}

// A DeletedFile is a file or link that is no longer in the folder, and was not renamed.
type DeletedFile struct {
	Path      string    `json:"path"`
	Directory string    `json:"directory,omitempty"` // the topmost directory that was deleted together with it
	Time      time.Time `json:"time"`                // when the deletion was made here, or arrived
	Here      bool      `json:"here,omitempty"`      // this node has deleted it
	Node      string    `json:"node,omitempty"`      // else the ID of the one that has, if that is known
	Version   *Version  `json:"version,omitempty"`   // its last content; nil if no reachable history has it
}

// MarshalJSON adds "path_base64" and "directory_base64" for text that is not UTF-8.
func (f DeletedFile) MarshalJSON() ([]byte, error) {
	type plain DeletedFile
	return marshalNames(plain(f), named{"path", &f.Path}, named{"directory", &f.Directory})
}

// UnmarshalJSON implements json.Unmarshaler.
func (f *DeletedFile) UnmarshalJSON(data []byte) error {
	type plain DeletedFile
	return unmarshalNames(data, (*plain)(f), named{"path", &f.Path}, named{"directory", &f.Directory})
}

// A RestorePreview says what a restore would do. Only the restore itself verifies the contents, so it may find more
// files missing.
type RestorePreview struct {
	Created     SomePaths `json:"created"`  // files and links that are absent now
	Replaced    SomePaths `json:"replaced"` // their current versions go to the history
	Moved       SomePaths `json:"moved"`    // they have other names now, and keep them
	Missing     SomePaths `json:"missing"`  // no reachable history has them
	Directories SomePaths `json:"directories"`
	Unasked     []string  `json:"unasked,omitempty"` // as in AllHistory
}

// SomePaths counts paths, and names the first ones for display.
type SomePaths struct {
	Count int      `json:"count"`
	First []string `json:"first,omitempty"`
}
