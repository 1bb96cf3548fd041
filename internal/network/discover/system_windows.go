package discover

import "errors"

// Available returns an error if Run cannot work on this system.
func Available() error {
	return errors.New("-discover is not supported on Windows: name the other machine with -peer, or use a relay")
}
