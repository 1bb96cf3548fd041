package control

// PassDetails say what a pass has left different on its two sides, and what it has merged.
type PassDetails struct {
	Here  *PassSide `json:"here"`
	There *PassSide `json:"there"` // nil if the peer did not report it, as an earlier release cannot
}

// MaxPassList is the most items in a list of a PassSide.
const MaxPassList = 100

// A PassSide is the state of one folder after a pass. The More fields count what the lists leave out.
type PassSide struct {
	Differences     []PassDifference `json:"differences"`
	DifferencesMore int              `json:"differences_more"`
	Ignored         int              `json:"ignored"`                // synced files that this side ignores
	NotSelected     int              `json:"not_selected,omitempty"` // those of Ignored that it has not selected
	NotDownloaded   int              `json:"not_downloaded"`         // synced files that it fetches only on demand
	Merged          []PassMerge      `json:"merged"`
	MergedMore      int              `json:"merged_more"`
}

// A PassDifference is a path that differs because of one side. A directory stands for its contents.
type PassDifference struct {
	Path string `json:"path"`
	// Kind is "refused" (the disk cannot store it), "held" (a local change is not sent), "not applied" (a send-only
	// node does not take the peer's change) or "problem".
	Kind  string `json:"kind"`
	Cause string `json:"cause"`
}

// A PassMerge is a text in which one side has merged the edits of two nodes.
type PassMerge struct {
	Path string `json:"path"`
}

// MarshalJSON adds "path_base64" for text that is not UTF-8.
func (d PassDifference) MarshalJSON() ([]byte, error) {
	type plain PassDifference
	return marshalNames(plain(d), named{"path", &d.Path})
}

// UnmarshalJSON implements json.Unmarshaler.
func (d *PassDifference) UnmarshalJSON(data []byte) error {
	type plain PassDifference
	return unmarshalNames(data, (*plain)(d), named{"path", &d.Path})
}

// MarshalJSON adds "path_base64" for text that is not UTF-8.
func (m PassMerge) MarshalJSON() ([]byte, error) {
	type plain PassMerge
	return marshalNames(plain(m), named{"path", &m.Path})
}

// UnmarshalJSON implements json.Unmarshaler.
func (m *PassMerge) UnmarshalJSON(data []byte) error {
	type plain PassMerge
	return unmarshalNames(data, (*plain)(m), named{"path", &m.Path})
}

// Shorten cuts both lists to at most n items each, and counts the rest.
func (s *PassSide) Shorten(n int) {
	s.DifferencesMore += max(0, len(s.Differences)-n)
	s.MergedMore += max(0, len(s.Merged)-n)
	s.Differences = notNil(s.Differences[:min(n, len(s.Differences))])
	s.Merged = notNil(s.Merged[:min(n, len(s.Merged))])
}
