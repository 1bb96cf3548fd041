package control

// A Transfer is a file on its way to or from this node.
type Transfer struct {
	Path    string `json:"path"`            // for display
	Files   int    `json:"files,omitempty"` // if above 1, small files that are sent together; Path is their directory or the first
	Sending bool   `json:"sending,omitempty"`
	Bytes   int64  `json:"bytes"` // so far; 0 for a file that waits for its turn, or travels in one piece
	Size    int64  `json:"size"`
}
