package changecheck

// A Trigger says what has led to the examination of a path.
type Trigger uint8

// The triggers.
const (
	// ByEvent says that the watcher has reported the path, or that this node treats it so. A program has probably just
	// changed it.
	ByEvent Trigger = iota
	// ByScan says that only a comparison with the records has found it. The difference may be old, or be damage.
	ByScan
)

// Join returns the trigger of a path that both t and u have led to: an event counts for more than a scan.
func (t Trigger) Join(u Trigger) Trigger {
	if t == ByEvent {
		return t
	}
	return u
}
