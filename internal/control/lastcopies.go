package control

// LastCopies describes what the other members would lack without one node.
type LastCopies struct {
	Files  int         `json:"files"` // synced files and symbolic links that no other member is known to store
	Bytes  int64       `json:"bytes"`
	Places []FileGroup `json:"places,omitempty"` // where they are; truncated

	Unsent      int      `json:"unsent,omitempty"`       // paths with changes that the node has not sent
	UnsentPaths []string `json:"unsent_paths,omitempty"` // the first of them, if it is this node

	Presumed bool     `json:"presumed,omitempty"` // the node could not be asked: it may lack these, or have more
	Unasked  []string `json:"unasked,omitempty"`  // other members that could not be asked, and may have copies
	Unknown  string   `json:"unknown,omitempty"`  // why nothing could be found out
	Warning  string   `json:"warning,omitempty"`  // all this in words; set by the commands, not by the daemon
}

// A FileGroup is one file, or the innermost directory that contains several.
type FileGroup struct {
	Path  string `json:"path"`
	Files int    `json:"files"`
}
